// Keeps the host names that the user's own SSH configuration defines out of a lab's installed configuration.
import { globMatcher } from '../base/glob.ts';
import { attempt } from '../base/primitives.ts';

/** The patterns of a `Host` line or of a host criterion of `Match`, in lower case. */
export type HostPatterns = readonly string[];

/** A `HostName` or an `Include`. It applies to the names that match all of its conditions. */
export interface SshDirective {
  readonly keyword: 'hostname' | 'include';
  readonly values: readonly string[];
  readonly conditions: readonly HostPatterns[];
}

/** `inherited` holds the conditions of the `Include` that has led to this text. */
export function parseDirectives(text: string, inherited: readonly HostPatterns[]): readonly SshDirective[] {
  const directives: SshDirective[] = [];
  let conditions = inherited;
  for (const line of text.split('\n')) {
    const [, word = '', rest = ''] = /^\s*(\w+)[\s=]+(.*)/u.exec(line) ?? [];
    const keyword = word.toLowerCase();
    if (keyword === 'host') conditions = [...inherited, splitArguments(rest.toLowerCase())];
    else if (keyword === 'match') conditions = [...inherited, ...matchConditions(splitArguments(rest.toLowerCase()))];
    else if (keyword === 'hostname' || keyword === 'include')
      directives.push({ keyword, values: splitArguments(rest), conditions });
  }
  return directives;
}

function splitArguments(text: string): readonly string[] {
  const words = text.match(/(?:"[^"]*"|'[^']*'|\\.|\S)+/gu) ?? [];
  const comment = words.findIndex((word) => word.startsWith('#'));
  return words
    .slice(0, comment === -1 ? undefined : comment)
    .map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'|\\([ "'\\])/gu, '$1$2$3'));
}

/** Any other criterion, such as `exec`, is assumed to hold, because it may hold at some time. */
function matchConditions(words: readonly string[]): readonly HostPatterns[] {
  const criteria = words.flatMap((word) => word.split('=')).filter((word) => word !== '');
  const conditions: HostPatterns[] = [];
  for (const [index, criterion] of criteria.entries()) {
    if (!/^!?(?:original)?host$/u.test(criterion)) continue;
    const patterns = (criteria[index + 1] ?? '').split(',');
    conditions.push(criterion.startsWith('!') ? ['*', ...patterns.map((pattern) => `!${pattern}`)] : patterns);
  }
  return conditions;
}

/** Compiles each pattern once. OpenSSH has no bracket expressions here. */
function compile({ values, conditions }: SshDirective) {
  const toTest = (pattern: string) => ({
    pattern,
    test: globMatcher(pattern.replace(/^!/u, '').replaceAll('[', '\\[')),
  });
  return { values, conditions: conditions.map((patterns) => patterns.map(toTest)) };
}

/**
 * True if a `HostName` makes the name that of one of the user's own hosts. A block for every host claims no name.
 * Other wildcards claim a name that they redirect, unless it is qualified with the lab's name.
 */
function claims({ values, conditions }: ReturnType<typeof compile>, name: string, isQualified: boolean): boolean {
  const matching: string[] = [];
  for (const patterns of conditions) {
    const found = patterns.filter(({ test }) => test(name)).map(({ pattern }) => pattern);
    if (found.length === 0 || found.some((pattern) => pattern.startsWith('!'))) return false;
    matching.push(...found);
  }
  if (matching.includes(name)) return true;
  return !isQualified && values[0] !== '%h' && matching.some((pattern) => /[^*?]/u.test(pattern));
}

export interface InstalledFragment {
  readonly text: string;
  /** The names that the user's configuration keeps. */
  readonly leftOut: readonly string[];
}

interface UserNames {
  readonly hostNames: readonly SshDirective[];
  /** The user's files that the fragment was installed in. It records them for later updates. */
  readonly configs: readonly string[];
  /** Ends the names of the form NODE.LAB. */
  readonly labSuffix: string;
}

/** This comment is matched in existing files, so its wording must not change. */
const configComment = '# Leaves out the host names of ';

/** Removes the user's names from a generated configuration, and each block that has no other name. */
export function withoutUserNames(generated: string, { hostNames, configs, labSuffix }: UserNames): InstalledFragment {
  const [heading = '', ...blocks] = generated.split(/^(?=Host )/mu);
  const directives = hostNames.map(compile);
  const isClaimed = (name: string): boolean =>
    directives.some((directive) => claims(directive, name.toLowerCase(), name.endsWith(labSuffix)));
  const comments = configs.map((path) => `${configComment}${encodeURI(path)}\n`);
  const parts = [heading.replace(/(?<=\n)|$/u, () => comments.join(''))];
  const leftOut: string[] = [];
  for (const block of blocks) {
    const end = block.indexOf('\n');
    const names = block.slice('Host '.length, end).split(' ');
    const kept = names.filter((name) => !isClaimed(name));
    leftOut.push(...names.filter((name) => !kept.includes(name)));
    if (kept.length > 0) parts.push(`Host ${kept.join(' ')}${block.slice(end)}`);
  }
  return { text: parts.join(''), leftOut };
}

/** The user's files that an installed fragment has recorded. */
export function recordedConfigs(fragmentText: string): readonly string[] {
  const comments = fragmentText.split('\n').filter((line) => line.startsWith(configComment));
  return comments.flatMap((line) => attempt(() => decodeURI(line.slice(configComment.length))) ?? []);
}
