// Finds the repositories of a checkout and the files of its copy. It runs only Git commands that read names and settings.
import { existsSync, lstatSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { lastLine } from '../../core/base/text.ts';
import type { Checkout } from '../../core/checkouts/model.ts';
import type { ProgramRequest, Programs } from '../../ports/host.ts';
import { realPath } from '../files/fs.ts';
import { readGitLink } from '../git/checkout.ts';
import { isFalse, listSettings, type Setting } from '../git/config.ts';
import { listDirectory } from '../git/directories.ts';
import { hasGit, locateRepository, type RepositoryLocation } from '../git/pointers.ts';
import { type Env, runLongGit } from '../git/run.ts';
import { gitEnvironment } from '../git/settings.ts';

export interface GitHost {
  readonly programs: Programs;
  readonly env: Env;
  readonly cwd: string | null;
  /** The paths whose untracked files stay out, such as Paddock's own directories, which hold keys and disks. */
  readonly excluded: readonly string[];
  readonly signal: AbortSignal;
}

export interface Repository extends RepositoryLocation {
  readonly settings: readonly Setting[];
  /** Absolute. A tracked file may be missing, and a submodule is a directory. */
  readonly files: readonly string[];
  readonly untracked: ReadonlySet<string>;
  readonly submodules: ReadonlySet<string>;
  /** The lines of `ls-files -v --stage`. Unlike the index file, they stay the same after a `git status`. */
  readonly index: readonly string[];
  /** The files whose edits `skip-worktree` or `assume-unchanged` hides. A sparse checkout may omit those with `isSparse`. */
  readonly hidden: ReadonlyMap<string, { readonly entry: string; readonly isSparse: boolean }>;
  readonly objectFormat: 'sha1' | 'sha256';
  /** Lines of an object ID and a name, and for a symbolic reference also its target. */
  readonly refs: readonly string[];
  readonly head: { readonly branch: string; readonly commit: string };
}

/** The message follows the path in an error. */
export class UnusableCheckout extends Error {
  readonly path: string;

  constructor(path: string, problem: string) {
    super(problem);
    this.path = path;
  }
}

const unfinishedFiles = ['MERGE_HEAD', 'rebase-merge', 'rebase-apply', 'sequencer'];
/** A repository with a reftable has no files for these. */
const unfinishedRefs = ['CHERRY_PICK_HEAD', 'REVERT_HEAD'];
/** Omits the stash, and the references of other programs. */
const copiedRefs = ['refs/heads', 'refs/tags', 'refs/remotes', 'refs/notes', 'refs/replace'];

/** Runs Git in a directory. Throws UnusableCheckout. */
export async function git(
  { programs, env, signal }: GitHost,
  directory: string,
  args: readonly string[],
  options: Pick<ProgramRequest, 'stdin' | 'accept' | 'env'> = {},
): Promise<string> {
  const result = await runLongGit(programs, ['-C', directory, ...args], {
    env: gitEnvironment(env),
    ...options,
    signal,
  });
  if (result.ok) return result.value.stdout;
  const [problem] = result.failures;
  const detail = problem?.reason === 'command_failed' ? `: ${lastLine(problem.command.stderr)}` : '. Is Git installed?';
  throw new UnusableCheckout(directory, `cannot be read with Git${detail}`);
}

/** The checkout comes first, and then its submodules and the clones in it. Throws UnusableCheckout. */
export async function findRepositories(host: GitHost, checkout: Checkout): Promise<readonly Repository[]> {
  const root = realPath(checkout.host);
  const link = await readGitLink(root);
  const own = [root, ...(link?.kind === 'worktree' ? [link.commonDirectory] : [])];
  const excluded = [...host.excluded.flatMap(realPaths), ...(checkout.guestDirs ?? []).map((path) => join(root, path))];
  const [repositories, trees] = [[] as Repository[], [root]];
  for (const tree of trees) {
    const location = locateRepository(tree);
    if (!hasGit(tree)) throw new UnusableCheckout(tree, 'is not the top directory of a Git checkout');
    if (checkout.fromShare === true) requireInside(own, location);
    const repository = await readRepository({ ...host, excluded }, location);
    repositories.push(repository);
    // A worktree inside the checkout has a file for .git, and is a checkout of its own.
    const isClone = (path: string): boolean => path.endsWith('/') && lstatSync(`${path}.git`).isDirectory();
    const inner = repository.files.filter((path) => isClone(path) || repository.submodules.has(path));
    trees.push(...inner.map((path) => resolve(path)).filter((path) => realPath(path) === path && hasGit(path)));
  }
  return repositories;
}

/** A symbolic link, and its target. */
function realPaths(path: string): string[] {
  return [join(realPath(dirname(path)), basename(path)), realPath(path)];
}

/** A guest that has had the share may have pointed the repository at other files of the host. */
function requireInside(own: readonly string[], { tree, gitDirectory, commonDirectory }: RepositoryLocation): void {
  const parts = ['.', 'info', 'objects', 'objects/pack'];
  const directories = parts.flatMap((part) => [join(gitDirectory, part), join(commonDirectory, part)]);
  const entries = directories.flatMap((each) => listDirectory(each).map(({ name }) => join(each, name)));
  const read = [gitDirectory, commonDirectory, ...entries.filter((path) => !path.endsWith('/hooks'))];
  const outside = read.find((path) => !own.some((each) => isAtOrBelow(realPath(path), each)));
  if (outside !== undefined) throw new UnusableCheckout(outside, 'leads out of the share, which a guest can write');
  if (existsSync(join(commonDirectory, 'objects/info/alternates')))
    throw new UnusableCheckout(tree, 'borrows objects. Run git repack -a there, and delete objects/info/alternates');
}

async function readRepository(host: GitHost, location: RepositoryLocation): Promise<Repository> {
  const { tree, gitDirectory } = location;
  const located = [`--git-dir=${gitDirectory}`, `--work-tree=${tree}`];
  const read = async (separator: string, ...args: string[]): Promise<string[]> => {
    const output = await git(host, tree, [...located, ...args], { accept: [0, 1] });
    const names = output.split(separator).filter((each) => each !== '');
    const invalid = names.find((name) => /\uFFFD|(?:^|[/\t])\.\.\//u.test(name));
    if (invalid !== undefined) throw new UnusableCheckout(tree, `has a name that is no UTF-8 path: ${invalid}`);
    return names;
  };
  const reading = { env: gitEnvironment(host.env), sources: new Set<string>(), hasFailed: false };
  const settings = listSettings(gitDirectory, tree, reading) ?? [];
  const filters = settings.flatMap(({ key }) => /^filter\.(.+)\.(?:clean|smudge|process)$/u.exec(key)?.[1] ?? []);
  // A pathspec cannot name any other filter, so every filtered file then counts.
  const isPlain = filters.every((name) => /^[\w-]+$/u.test(name));
  const pathspecs = isPlain ? filters.map((name) => `:(attr:filter=${name})`) : [':(exclude,attr:!filter)'];
  const [index, others, refs, [branch = ''], commit, [filtered]] = await Promise.all([
    read('\0', 'ls-files', '-z', '-v', '--stage'),
    read('\0', 'ls-files', '-z', '--others', '--exclude-standard'),
    read('\n', 'for-each-ref', '--format=%(objectname) %(refname) %(symref)', ...copiedRefs),
    read('\n', 'symbolic-ref', '-q', 'HEAD'),
    readHead(host, location, located),
    filters.length === 0 ? [] : read('\0', 'ls-files', '-z', ...pathspecs),
  ]);
  // The node's commits would refer to contents that no fetch returns.
  if (filtered !== undefined)
    throw new UnusableCheckout(join(tree, filtered), 'needs a filter such as Git LFS. Use a writable share instead');
  const pathOf = (entry: string): string => `${tree}/${entry.slice(entry.indexOf('\t') + 1)}`;
  const untracked = new Set(
    others
      .map((name) => `${tree}/${name}`)
      .filter((path) => !host.excluded.some((each) => isAtOrBelow(path, each) && isAtOrBelow(dirname(each), tree))),
  );
  const valueOf = (name: string): string | undefined => settings.findLast(({ key }) => key === name)?.value;
  const hasSparseRules = !isFalse(valueOf('core.sparsecheckout') ?? 'false');
  const [submodules, hidden] = [new Set<string>(), new Map<string, { entry: string; isSparse: boolean }>()];
  for (const line of index) {
    if (line.startsWith('160000 ', 2)) submodules.add(pathOf(line));
    else if (/^[hsS]/u.test(line))
      hidden.set(pathOf(line), { entry: line.slice(2), isSparse: hasSparseRules && !line.startsWith('h') });
  }
  const files = [...new Set([...index.map(pathOf), ...untracked])];
  const objectFormat = valueOf('extensions.objectformat') === 'sha256' ? 'sha256' : 'sha1';
  const head = { branch, commit };
  return { ...location, settings, files, untracked, submodules, index, hidden, objectFormat, refs, head };
}

/** Returns the commit, which is empty in a new repository. Refuses an unfinished operation. */
async function readHead(
  host: GitHost,
  { tree, gitDirectory }: RepositoryLocation,
  located: readonly string[],
): Promise<string> {
  const stdin = ['HEAD', 'HEAD^{tree}', ...unfinishedRefs].map((name) => `${name}\n`).join('');
  const output = await git(host, tree, [...located, 'cat-file', '--batch-check=%(objectname)'], { stdin });
  const [commit = '', files, ...operations] = output.split('\n').map((line) => (line.includes(' ') ? '' : line));
  const unfinished =
    unfinishedRefs.find((_, index) => operations[index] !== '') ??
    unfinishedFiles.find((name) => existsSync(join(gitDirectory, name)));
  if (unfinished !== undefined)
    throw new UnusableCheckout(tree, `has an unfinished merge or rebase (${unfinished}). Finish or abort it first`);
  if (commit !== '' && files === '') throw new UnusableCheckout(tree, 'lacks the tree of HEAD. Run git checkout there');
  return commit;
}
