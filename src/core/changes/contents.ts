// Chooses the files that a guest must read for a record. Reading all of them would take minutes under emulation.
import { compareText } from '../base/text.ts';
import { digestOf, type SystemRecord, isUnpacked, parseEntry } from './record.ts';

export const maxTextBytes = 256 * 2 ** 10;
/** For the texts in /etc, and again for all others. */
const textBudgetBytes = 8 * 2 ** 20;
/** Opening a file costs about as much as reading this. */
const fileOverheadBytes = 2 ** 10;
const maxDigestBytes = 256 * 2 ** 20;
const digestBudgetBytes = 2 * 2 ** 30;

const systemPath = /^\/(?:usr(?!\/local\/)|boot|s?bin|lib\w*)\//u;
const notText =
  /^\/var\/lib\/(?:dpkg|cloud)\/|\/\.git\/|\.(?:pyc|so|o|a|bin|db|[gx]z|zst|zip|jar|png|jpe?g|gif|woff2?|mo)$/u;

interface Candidate {
  readonly path: string;
  readonly bytes: number;
  /** Lower ranks get the budget first. */
  readonly rank: number;
}

/** `paths` are the regular files whose status differs from that in the earlier record. */
export function chooseContents(
  paths: readonly string[],
  record: SystemRecord,
  earlier: SystemRecord,
): { readonly digests: readonly string[]; readonly texts: readonly string[] } {
  const [digests, configuration, others]: [Candidate[], Candidate[], Candidate[]] = [[], [], []];
  for (const path of paths) {
    const entry = parseEntry(record.files.get(path) ?? '');
    const { bytes } = entry;
    const isInstalled = systemPath.test(path) && isUnpacked(entry);
    // The change time reveals a later edit of an installed file. The digest tools cannot print all names unambiguously.
    if ((isInstalled && earlier.files.size === 0) || bytes > maxDigestBytes || /[\n\r\ufffd]/u.test(path)) continue;
    digests.push({ path, bytes, rank: bytes });
    if (isInstalled || bytes > maxTextBytes || notText.test(path)) continue;
    const hadText = earlier.texts.has(digestOf(earlier.files.get(path)));
    (path.startsWith('/etc/') ? configuration : others).push({
      path,
      bytes,
      rank: hadText ? 0 : path.split('/').length,
    });
  }
  const texts = [configuration, others].flatMap((group) => withinBudget(group, textBudgetBytes));
  return { digests: withinBudget(digests, digestBudgetBytes), texts };
}

/** Keeps the order of the search, in which the guest reads fastest. */
function withinBudget(candidates: readonly Candidate[], budgetBytes: number): readonly string[] {
  const omitted = new Set<Candidate>();
  let usedBytes = 0;
  for (const each of candidates.toSorted(
    (a, b) => a.rank - b.rank || a.bytes - b.bytes || compareText(a.path, b.path),
  )) {
    usedBytes += each.bytes + fileOverheadBytes;
    if (usedBytes > budgetBytes) omitted.add(each);
  }
  return candidates.filter((each) => !omitted.has(each)).map(({ path }) => path);
}
