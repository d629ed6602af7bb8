// Computes the digests of a listed tree, without reading the large files whose digests are known.
import { createHash, type Hash } from 'node:crypto';
import { basename, dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Part, partDigestLength } from '../../core/provision/parts.ts';
import { type TreeEntry, inodesOf, type Listing, maxSmallTreeBytes, readData } from './tree.ts';

/** A template stores the names of at most this many entries of a tree. */
const maxNamedEntries = 1000;
const minCachedBytes = 2 ** 20;

/** Each key changes with the data that its digest covers. */
export type KnownDigests = ReadonlyMap<string, string>;

interface TreeDigests {
  /** Covers the listing and its data. */
  readonly whole: string;
  /** Of a small copy: omits modes and hard links, and is the digest of Paddock 0.3. */
  readonly contents: string;
  readonly part: Omit<Part, 'name'>;
  /** Covers only the data of the secret files. Null without such files. */
  readonly secretDigest: string | null;
  /** For the next call. Empty without large files. */
  readonly known: KnownDigests;
}

export function isLarge({ sizeBytes }: TreeEntry): boolean {
  return sizeBytes >= minCachedBytes;
}

export function isSmallCopy({ tree: { source }, totalBytes }: Listing): boolean {
  return source !== 'project' && source !== 'input' && totalBytes <= maxSmallTreeBytes;
}

/**
 * The contents of a small copy are one hash over all of its data, as labs have recorded it, so an edit of any file means
 * reading them all. Those of another tree are the hash of its entries' digests. That hash is not stored, because the
 * small files of a playbook may hold passwords.
 */
export async function digestTree(listing: Listing, earlier: KnownDigests): Promise<TreeDigests> {
  const { tree, root, entries } = listing;
  const isSmall = isSmallCopy(listing);
  const readsAll = !entries.some((entry) => isLarge(entry) && earlier.has(keyOf(entry)));
  const allData = isSmall && readsAll ? createHash('sha256') : null;
  const { ownDigests, known, summary, secretDigest } = await digestEntries(listing, earlier, allData);
  const contents = isSmall ? (allData?.digest('hex') ?? earlier.get(summary)) : summary;
  if (contents === undefined) return digestTree(listing, new Map());
  if (isSmall && known.size > 0) known.set(summary, contents);

  const rootMode = tree.source === 'directory' ? root.mode : null;
  const whole = createHash('sha256');
  for (const { mode, target, sameAs } of entries) whole.update(JSON.stringify([mode, target, sameAs]));
  whole.update(JSON.stringify([rootMode, contents]));
  if (root.kind !== 'file') ownDigests.set(root, String(rootMode));
  return { whole: whole.digest('hex'), contents, part: nestParts(listing, ownDigests), secretDigest, known };
}

interface EntryDigests {
  readonly ownDigests: Map<TreeEntry, string>;
  readonly known: Map<string, string>;
  /** Covers the names, the digests and the secrets. */
  readonly summary: string;
  readonly secretDigest: string | null;
}

async function digestEntries(
  { tree, entries }: Listing,
  earlier: KnownDigests,
  allData: Hash | null,
): Promise<EntryDigests> {
  const secretInodes = await inodesOf(tree.secretFiles ?? []);
  const isSecret = ({ kind, inode }: TreeEntry): boolean => kind === 'file' && secretInodes.includes(inode);
  const [summary, secrets] = [createHash('sha256'), createHash('sha256')];
  const read = async (entry: TreeEntry): Promise<string> => {
    const { name, kind, mode, sizeBytes, target, sameAs } = entry;
    const isProgram = kind === 'file' && (mode & 0o100) !== 0;
    const own = createHash('sha256').update(JSON.stringify([kind, mode, target, sameAs]));
    allData?.update(JSON.stringify([name, isProgram ? 'program' : kind, kind === 'link' ? target : sizeBytes]));
    if (isSecret(entry)) secrets.update(JSON.stringify([name, sizeBytes]));
    if (isLarge(entry)) await waitForNextTimestamp(entry);
    for await (const chunk of readData(entry)) {
      allData?.update(chunk);
      (isSecret(entry) ? secrets : own).update(chunk);
    }
    return own.digest('hex');
  };

  const ownDigests = new Map<TreeEntry, string>();
  const known = new Map<string, string>();
  for (const entry of entries) {
    const key = isLarge(entry) && !isSecret(entry) ? keyOf(entry) : null;
    const digest = (key === null ? undefined : earlier.get(key)) ?? (await read(entry));
    if (key !== null) known.set(key, digest);
    ownDigests.set(entry, digest);
    summary.update(JSON.stringify([entry.name, digest]));
  }
  const secretDigest = entries.some(isSecret) ? secrets.digest('hex') : null;
  return { ownDigests, known, summary: summary.update(secretDigest ?? '').digest('hex'), secretDigest };
}

function keyOf({ name, inode, sizeBytes, changedNs, modifiedNs, mode, target, sameAs }: TreeEntry): string {
  return JSON.stringify([name, inode, sizeBytes, String(changedNs), String(modifiedNs), mode, target, sameAs]);
}

/** Edits within one tick of the file system's clock have the same ctime, so the read must start after that tick. */
async function waitForNextTimestamp({ changedNs }: TreeEntry): Promise<void> {
  const tickMs = changedNs % 1_000_000_000n === 0n ? 2000 : 20;
  const ageMs = Date.now() - Number(changedNs / 1_000_000n);
  if (Math.abs(ageMs) < tickMs) await sleep(tickMs - ageMs);
}

/** The digest of a directory covers all that is below it, whether or not the limit leaves room for the names. */
function nestParts({ root, entries }: Listing, ownDigests: ReadonlyMap<TreeEntry, string>): Omit<Part, 'name'> {
  const children = new Map<string, TreeEntry[]>([['', []]]);
  for (const entry of root.kind === 'file' ? [] : entries) {
    const parent = dirname(entry.name);
    children.get(parent === '.' ? '' : parent)?.push(entry);
    if (entry.kind === 'directory') children.set(entry.name, []);
  }
  const listed = new Set<string>();
  let room = maxNamedEntries;
  for (const [name, { length }] of children) {
    const parent = dirname(name);
    if (length > room || (name !== '' && !listed.has(parent === '.' ? '' : parent))) continue;
    listed.add(name);
    room -= length;
  }
  const nest = (entry: TreeEntry): Omit<Part, 'name'> => {
    const below = (children.get(entry.name) ?? []).map((child) => ({ name: basename(child.name), ...nest(child) }));
    const covered = JSON.stringify([ownDigests.get(entry), below.map(({ name, digest }) => [name, digest])]);
    const digest = createHash('sha256').update(covered).digest('hex').slice(0, partDigestLength);
    return { digest, ...(entry.kind === 'directory' && listed.has(entry.name) && { entries: below }) };
  };
  return nest(root);
}
