// Compares two records of a node.
import { compareText } from '../base/text.ts';
import { parseFailedUnits } from '../guest/failed-units.ts';
import { accountFiles, compareAccounts } from './accounts.ts';
import { compareFiles, type FileDifference } from './files.ts';
import { foldFiles } from './fold-files.ts';
import { foldGroups } from './fold.ts';
import { compareFirewall, compareKernel, compareMounts, comparePorts, findUnreadMounts } from './kernel.ts';
import { noiseFilter } from './noise.ts';
import { comparePackages } from './packages.ts';
import { type PatchOptions, withLines } from './patch.ts';
import { type SystemRecord, unreadSections } from './record.ts';
import { type ReportedChange, type Difference, type NodeChanges, type Section, sections } from './report.ts';
import { compareServices, unitEnabledBy } from './services.ts';

export interface CompareOptions extends PatchOptions {
  /** Folds nothing, and also lists the noise. */
  readonly all?: boolean | undefined;
  readonly ignore?: readonly string[] | undefined;
}

type Line = FileDifference & Pick<ReportedChange, 'folded' | 'noise'>;
type Comparison = (before: SystemRecord, after: SystemRecord, isNewBoot: boolean) => Iterable<Difference>;

const comparisons: Record<Exclude<Section, 'files'>, Comparison> = {
  packages: comparePackages,
  services: compareServices,
  ports: comparePorts,
  accounts: compareAccounts,
  mounts: compareMounts,
  kernel: compareKernel,
  firewall: compareFirewall,
};

export function compareRecords(
  before: SystemRecord,
  after: SystemRecord,
  options: CompareOptions,
): Omit<NodeChanges, 'name' | 'since'> {
  const isNewBoot = before.sections.get('boot') !== after.sections.get('boot');
  const unread = findUnread(before, after);
  // Without both file lists, every unit file would seem to have come or gone.
  const hasFiles = !unread.some(({ section }) => section === 'files');
  const [old, current] = hasFiles ? [before, after] : [withoutFiles(before), withoutFiles(after)];
  const found = new Map<Section, readonly Difference[]>();
  const changes: ReportedChange[] = [];
  let hidden = 0;
  for (const section of sections) {
    if (unread.some((each) => each.section === section)) continue;
    const differences =
      section === 'files' ? findFiles(old, current, found) : [...comparisons[section](old, current, isNewBoot)];
    found.set(section, differences);
    const { lines, noiseCount } = selectLines(section, differences, [before, after], options);
    hidden += noiseCount;
    for (const { kind, name, details, folded, noise, hasNewContents } of lines) {
      const change = { section, kind, name, details, ...(folded !== undefined && { folded }), ...(noise && { noise }) };
      changes.push(hasNewContents === true ? withLines(change, [before, after], options) : change);
    }
  }
  const isChanged = changes.some(({ noise }) => noise === undefined);
  const otherStatus = unread.every(({ unsupported }) => unsupported) ? 'unchanged' : 'unknown';
  const bootEvent = isNewBoot ? 'rebooted' : null;
  return {
    status: isChanged ? 'changed' : otherStatus,
    event: before.instance === after.instance ? bootEvent : 'recreated',
    changes,
    failedUnits: parseFailedUnits(after.sections.get('services') ?? ''),
    unread,
    unreadMounts: findUnreadMounts(after),
    hidden,
  };
}

function withoutFiles(record: SystemRecord): SystemRecord {
  return { ...record, files: new Map() };
}

/** A section is unsupported only if both sides lack it. */
function findUnread(before: SystemRecord, after: SystemRecord): NodeChanges['unread'] {
  return sections.flatMap((section) => {
    const [old, current] = [before, after].map((record) =>
      unreadSections(record).find((each) => each.section === section),
    );
    const problem = current?.problem ?? (old && `in the earlier record, ${old.problem}`);
    return problem === undefined
      ? []
      : { section, problem, unsupported: old?.unsupported === true && current?.unsupported === true };
  });
}

/** Marks the files for which the lines of other sections account. */
function findFiles(
  before: SystemRecord,
  after: SystemRecord,
  found: ReadonlyMap<Section, readonly Difference[]>,
): FileDifference[] {
  const namesIn = (section: Section): ReadonlySet<string> => new Set(found.get(section)?.map(({ name }) => name));
  const [units, accounts] = [namesIn('services'), namesIn('accounts')];
  return Array.from(compareFiles(before, after, namesIn('packages')), (file) => {
    const isAccountTable = accounts.size > 0 && accountFiles.includes(file.name) && file.hasNewAttributes !== true;
    return isAccountTable || units.has(unitEnabledBy(file.name) ?? '') ? { ...file, isImplied: true } : file;
  });
}

function selectLines(
  section: Section,
  differences: FileDifference[],
  records: readonly [SystemRecord, SystemRecord],
  { all = false, ignore = [] }: CompareOptions,
): { readonly lines: readonly Line[]; readonly noiseCount: number } {
  const isNoise = noiseFilter(section, ignore);
  const lines: Line[] = [];
  let noiseCount = 0;
  for (const difference of differences.sort((a, b) => compareText(a.name, b.name))) {
    if (isNoise(difference)) {
      noiseCount += 1;
      if (all) lines.push({ ...difference, noise: true });
    } else if (all || difference.isImplied !== true) lines.push(difference);
  }
  if (all) return { lines, noiseCount };
  return { lines: section === 'files' ? foldFiles(lines, records) : foldGroups(section, lines), noiseCount };
}
