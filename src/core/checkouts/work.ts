// The work in a private checkout: what its guest reports, and the part of it that the host lacks.
import { oneLine } from '../base/text.ts';

/** A checkout, or a repository inside it. The guest is not trusted, so no field names anything outside the checkout. */
export interface RepositorySurvey {
  /** Relative to the checkout. */
  readonly path: string;
  branch: string | null;
  /** Why the repository could not be read. */
  unknown: string | null;
  /** Each has its tip, and the commits that the node has added below it. */
  readonly refs: { readonly ref: string; readonly commits: readonly string[] }[];
  /** The uncommitted work of each worktree, as a commit. `files` may be shorter than `count`. */
  readonly changes: { ref: string; commit: string; count: number; files: { path: string; blob: string }[] }[];
}

/** Field names are public JSON keys. */
export interface CheckoutWork {
  /** The path in the guest of a checkout, or of a repository inside it. */
  readonly path: string;
  /** Null if HEAD is detached, or the node's work is unknown. */
  readonly branch: string | null;
  /** Why the work is unknown. It then counts as unfetched. */
  readonly unknown: string | null;
  /** The references of `+work` that the host lacks. `files` has the first of the `changedFiles`. */
  readonly unfetched: readonly {
    readonly ref: string;
    /** Present with `commits`. */
    readonly tip?: string | undefined;
    readonly commits: number;
    readonly changedFiles: number;
    readonly files: readonly string[];
  }[];
  /** The node must start before a fetch. */
  readonly isStopped: boolean;
  /** The command line that fetches all of the work. */
  readonly fetchCommand: string;
}

const objectId = /^[\da-f]{40}(?:[\da-f]{24})?$/u;
const leavesCheckout = /(?:^|\/)\.\.(?:\/|$)|\0/u;

/** Reads the output of checkout-survey.sh. A single line that is not understood makes all of the work unknown. */
export function parseSurvey(output: string): readonly RepositorySurvey[] {
  const repositories: RepositorySurvey[] = [];
  for (const line of output.split('\n').filter((each) => each !== '')) {
    const [keyword, ...words] = line.split(' ');
    const [first = '', ...others] = words;
    const [text, current] = [words.join(' '), repositories.at(-1)];
    const [commit = '', count = ''] = others;
    if (keyword === 'repository' && !leavesCheckout.test(text))
      repositories.push({ path: text, branch: null, unknown: null, refs: [], changes: [] });
    else if (current && (keyword === 'branch' || keyword === 'unknown')) current[keyword] = text;
    else if (current && keyword === 'commits' && others.every((each) => objectId.test(each)))
      current.refs.push({ ref: first, commits: others });
    else if (current && keyword === 'changes' && objectId.test(commit) && /^\d+$/u.test(count))
      current.changes.push({ ref: first, commit, count: Number(count), files: [] });
    else if (current && keyword === 'file' && !leavesCheckout.test(others.join(' ')))
      current.changes.at(-1)?.files.push({ blob: first, path: others.join(' ') });
    else return parseSurvey('repository .\nunknown the guest gave an unexpected answer');
  }
  return repositories;
}

export function isUnfetched({ unknown, unfetched }: CheckoutWork): boolean {
  return unknown !== null || unfetched.length > 0;
}

/** One phrase for each piece of work that the host lacks. */
export function describeWork({ unknown, unfetched }: CheckoutWork): readonly string[] {
  const phrases = unfetched.map(({ ref, commits, changedFiles, files }) => {
    const [, kind, name = ref] = /^(heads|worktrees|stashes)\/(.*)$/u.exec(ref) ?? [];
    const place = kind === 'worktrees' ? ` in the worktree ${name}` : '';
    const branch = place === '' && ref !== 'uncommitted' ? name : 'a detached HEAD';
    if (kind === 'stashes') return `stash@{${name}}`;
    if (commits > 0) return `${counted(commits, 'commit')} on ${branch}${place}`;
    const names = [...files, ...(changedFiles > files.length ? ['...'] : [])].join(', ');
    return `${counted(changedFiles, 'changed file')}${place} (${names})`;
  });
  return [...phrases, ...(unknown === null ? [] : [`an unknown amount of work, because ${unknown}`])].map(oneLine);
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
