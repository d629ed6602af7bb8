// Shortens the list of changed files. Each class of file has its own limit, so that a crowd of one hides none of another.
import { isBelow } from '../base/paths.ts';
import { groupBy } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import type { FileDifference } from './files.ts';
import { type Line, summarize } from './fold.ts';
import { parseEntry, type SystemRecord } from './record.ts';

/**
 * `data` is everything but configuration. Of the configuration that no package owns, `written` are the regular files,
 * and `auxiliary` the links and directories. Configuration that has been folded is also `auxiliary`.
 */
type FileClass = 'data' | 'packaged' | 'written' | 'auxiliary';

/** A future line of the report. */
interface Entry {
  readonly name: string;
  readonly fileClass: FileClass;
  /** Missing if the entry is the summary of a directory. */
  readonly line?: Line;
  /** The differences for which it stands, including the directories that it implies. */
  readonly members: readonly FileDifference[];
}

const configurationPath =
  /^(?:\/usr\/local)?\/etc\/|^(?!.*\/(?:node_modules|(?:site|dist)-packages|vendor|gems)\/).*\.(?:conf|cfg|cnf|ini|env|ya?ml|toml)$/u;
const maxDataLines = 12;
/** Reviewers care most about the configuration. */
const maxConfigurationLines = 40;
/** Fewer files are no crowd, and folding them would save little. */
const minCrowdLines = 4;
/** Services create such directories below /var for their temporary data. */
const maxEmptyDirectories = 3;
/** One package can register dozens. */
const maxAlternatives = 6;
/** These hold unrelated things, so they fold only if they would flood the report. */
const generalDirectory = /^\/(?:etc|home|opt|srv|usr(?:\/(?:local|lib|share))?|var(?:\/lib)?)\/$/u;
const maxGeneralLines = 400;

/** The ways to divide the entries below a directory into crowds, from the narrowest to the widest. */
const groupings: readonly ((entry: Entry, directory: string) => string)[] = [
  (entry) => parentOf(entry.name) + shapeOf(entry),
  (entry, directory) => childOf(directory, entry.name) + shapeOf(entry),
  (entry) => parentOf(entry.name),
  (entry) => shapeOf(entry),
  (entry, directory) => childOf(directory, entry.name),
  () => '',
];

/** `files` are sorted by name. The summary of a directory stands for the changes below it that have no other line. */
export function foldFiles(
  files: readonly FileDifference[],
  records: readonly [SystemRecord, SystemRecord],
): readonly (FileDifference | Line)[] {
  const directories = new Map(files.filter(({ name }) => name.endsWith('/')).map((file) => [file.name, file]));
  const lines: Line[] = [];
  for (const [name, entries] of groupBy(foldDirectory(files, '/'), (entry) => entry.name)) {
    if (entries.every(({ line }) => line !== undefined)) {
      lines.push(...entries.flatMap(({ line }) => line ?? []));
      continue;
    }
    const own = directories.get(name);
    const members = entries.flatMap((entry) => entry.members).filter((file) => isBelow(file.name, name));
    const summary = summarize(name, members);
    const { length } = members.filter((file) => file.hasNotablePermissions === true);
    const notable = length > 0 ? [`${length} with changed or special permissions`] : [];
    const details = [...summary.details, ...notable, ...(own?.details ?? [])];
    lines.push({ ...summary, kind: own?.kind ?? directoryKind(name, records), details });
  }
  return lines.sort((a, b) => compareText(a.name, b.name));
}

/** `files` are all that differ in `directory`. The deepest large directories fold first. */
function foldDirectory(files: readonly FileDifference[], directory: string): readonly Entry[] {
  const own = files[0]?.name === directory ? files[0] : undefined;
  const children = groupBy(own ? files.slice(1) : files, ({ name }) => childOf(directory, name));
  const found = [...children].flatMap(([child, members]) =>
    child === directory ? members.map(entryOf) : foldDirectory(members, child),
  );
  const entries = foldEmptyDirectories(foldToLimits(found, directory), directory);
  if (own === undefined) return entries;
  // Its files imply an ordinary directory, and its summary has the details of any other.
  const [first, ...others] = entries;
  if (first === undefined || (own.details.length > 0 && !entries.some(({ name }) => name === directory)))
    return [entryOf(own), ...entries];
  return [{ ...first, members: [own, ...first.members] }, ...others];
}

function foldToLimits(entries: readonly Entry[], directory: string): readonly Entry[] {
  const inClass = (wanted: FileClass): readonly Entry[] => entries.filter(({ fileClass }) => fileClass === wanted);
  const limit = lineLimit(directory, maxConfigurationLines);
  const [data, packaged] = [inClass('data'), foldCrowds(inClass('packaged'), directory, limit)];
  const written = foldCrowds(inClass('written'), directory, limit);
  const remainingLines = Math.max(limit - written.length, minCrowdLines - 1);
  const configuration = [...written, ...packaged, ...foldCrowds(inClass('auxiliary'), directory, remainingLines)];
  if (data.length <= lineLimit(directory, maxDataLines)) return [...data, ...configuration];
  return [{ name: directory, fileClass: 'data', members: data.flatMap(({ members }) => members) }, ...configuration];
}

/** Takes the narrowest grouping that can meet the limit, and folds its largest crowds. Crowds of equal size fold alike. */
function foldCrowds(entries: readonly Entry[], directory: string, limit: number): readonly Entry[] {
  if (entries.length <= limit) return entries;
  for (const keyOf of groupings) {
    const groups = [...groupBy(entries, (entry) => keyOf(entry, directory)).values()];
    let lineCount = entries.length;
    for (const { length } of groups.toSorted((a, b) => b.length - a.length)) {
      if (length < minCrowdLines) break;
      lineCount -= length - 1;
      if (lineCount <= limit) return groups.flatMap((group) => (group.length < length ? group : foldCrowd(group)));
    }
  }
  throw new Error(`the files in ${directory} do not fit in ${limit} lines`);
}

/** Names the crowd after the deepest directory that contains all of it. */
function foldCrowd(crowd: readonly Entry[]): Entry {
  let name = (crowd[0]?.name ?? '/').replace(/[^/]*$/u, '');
  for (const entry of crowd) while (!entry.name.startsWith(name)) name = parentOf(name);
  return { name, fileClass: 'auxiliary', members: crowd.flatMap(({ members }) => members) };
}

function foldEmptyDirectories(entries: readonly Entry[], directory: string): readonly Entry[] {
  const first = entries[0]?.line;
  if (first === undefined || entries.length <= maxEmptyDirectories || !/^\/var\/\w+\/./u.test(directory))
    return entries;
  const isEqualDirectory = ({ name, line }: Entry): boolean =>
    line?.kind === 'added' &&
    name.endsWith('/') &&
    line.folded === undefined &&
    line.details.join() === first.details.join();
  if (!entries.every(isEqualDirectory)) return entries;
  const [name, details] = [`${directory}*/`, [`${entries.length} directories`, ...first.details]];
  const line = { kind: first.kind, name, details, folded: entries.length };
  return [{ name, fileClass: 'data', line, members: entries.flatMap(({ members }) => members) }];
}

function entryOf(file: FileDifference): Entry {
  return { name: file.name, fileClass: classOf(file), line: file, members: [file] };
}

function classOf({ name, isPackaged, isRegularFile }: FileDifference): FileClass {
  if (!configurationPath.test(name)) return 'data';
  if (isPackaged === true) return 'packaged';
  return isRegularFile === true ? 'written' : 'auxiliary';
}

/** Entries look alike if they have the same kind of change and, unless they are auxiliary, the same extension. */
function shapeOf({ name, fileClass, line }: Entry): string {
  const extension = fileClass === 'auxiliary' ? undefined : /\.[a-z]+$/iu.exec(name)?.[0];
  return `${line?.kind ?? 'folded'}${extension ?? ''}`;
}

function lineLimit(directory: string, usualLines: number): number {
  if (directory === '/') return Infinity;
  if (directory === '/etc/alternatives/') return maxAlternatives;
  return generalDirectory.test(directory) ? maxGeneralLines : usualLines;
}

/** The records decide, because a directory that came or went with its package is not among the listed differences. */
function directoryKind(name: string, records: readonly [SystemRecord, SystemRecord]): Line['kind'] {
  const [existed, exists] = records.map(({ files }) =>
    parseEntry(files.get(name.slice(0, -1)) ?? '').mode.startsWith('d'),
  );
  if (existed === exists) return 'modified';
  return exists === true ? 'added' : 'removed';
}

function parentOf(name: string): string {
  return name.slice(0, name.lastIndexOf('/', name.length - 2) + 1);
}

/** The subdirectory of `directory` that contains `name`, or else `directory` itself. */
function childOf(directory: string, name: string): string {
  return name.slice(0, name.indexOf('/', directory.length) + 1) || directory;
}
