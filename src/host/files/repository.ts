// Asks Git about the repository of a directory.
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { gitCommand } from '../../core/base/git.ts';
import { compareText } from '../../core/base/text.ts';
import { type FoundDirectory, toolDirectories } from '../../core/manifest/project-tools.ts';
import { findGuestDirProblem } from '../../core/manifest/share-fields.ts';
import { isFilePath } from '../../core/manifest/value-readers.ts';
import { createPrograms } from '../system/exec.ts';
import { inspectShare } from './shared-directory.ts';

type Env = { readonly [name: string]: string | undefined };

/** A repository whose history takes longer to walk is known by its origin alone. */
const timeoutMs = 3000;
const maxMarks = 16;

/** Shallow clones have different root commits, and a repository may have no origin. The URL may hold a password. */
export async function repositoryMarks(directory: string): Promise<readonly string[]> {
  const [origins, roots] = await Promise.all([
    gitLines(directory, ['config', '--local', '--get', 'remote.origin.url']),
    gitLines(directory, ['rev-list', '--max-parents=0', 'HEAD', '--']),
  ]);
  const digests = origins.map((url) =>
    createHash('sha256')
      .update(url.replace(/(?:\.git)?\/*$/u, ''))
      .digest('hex'),
  );
  return [...digests, ...roots].slice(0, maxMarks);
}

/** The name and the email address that the user's Git configuration gives in the working directory. */
export async function readGitIdentity({
  env,
  cwd,
}: {
  readonly env: Env;
  readonly cwd: string | null;
}): Promise<{ readonly [key in 'name' | 'email']?: string }> {
  const settings = Object.entries(env).filter(([name]) => /^(?:HOME|XDG_CONFIG_HOME|GIT_CONFIG_\w+)$/u.test(name));
  const variables = Object.fromEntries(settings.map(([name, value = '']) => [name, value]));
  const lines = await gitLines(cwd ?? '/', ['config', '--get-regexp', '^user\\.(name|email)$'], variables);
  const matches = lines.map((line) => /^user\.(name|email) (.+)$/u.exec(line)).filter((match) => match !== null);
  return Object.fromEntries(matches.map(([, key = '', value = '']) => [key, value]));
}

/** Project files below these belong to dependencies or to test data. */
const foreignDirectory = /(?:^|\/)(?:node_modules|\.?venv|vendor|_*fixtures_*|testdata)\//u;
const maxProjectDepth = 4;
const maxCandidates = 200;

/**
 * The build and dependency directories that the project files of a checkout imply, relative to it and shallowest first. Without
 * Git, only the top directory counts.
 */
export async function findDependencyDirectories(checkout: string): Promise<readonly FoundDirectory[]> {
  const names = [...new Set(toolDirectories.flatMap(({ files }) => files))];
  const list = (...options: string[]): Promise<readonly string[]> =>
    gitLines(checkout, [
      '-c',
      'core.quotePath=false',
      'ls-files',
      ...options,
      '--',
      ...names.map((name) => `*/${name}`),
    ]);
  const nested = await Promise.all([list('--recurse-submodules'), list('--others', '--exclude-standard')]);
  const has = (...parts: string[]): boolean => existsSync(join(checkout, ...parts));
  const projectFiles = [...names, ...nested.flat()].filter(
    (file) => !foreignDirectory.test(file) && depthOf(file) <= maxProjectDepth && has(file),
  );
  const candidates: FoundDirectory[] = [];
  for (const { files, directory, rootFiles, cleanStep } of toolDirectories) {
    const projects = new Set(projectFiles.filter((file) => files.includes(basename(file))).map(dirname));
    for (const project of projects) {
      const path = join(project, directory);
      const isMember = rootFiles?.every((file) => !has(project, file)) === true && isInside(project, projects);
      // Go takes any directory named vendor for its own, and fails if that lacks its modules.
      const breaksGo = directory.startsWith('vendor') && (has(project, 'go.mod') || has(project, 'go.work'));
      const isValid = isFilePath(path) && !path.startsWith('~') && findGuestDirProblem(path) === null;
      if (isValid && !isMember && !breaksGo) candidates.push({ path, cleanStep });
    }
  }
  candidates.sort((a, b) => depthOf(a.path) - depthOf(b.path) || compareText(a.path, b.path));
  const shallowest = candidates.slice(0, maxCandidates);
  const { blocked } = await inspectShare(
    checkout,
    shallowest.map(({ path }) => path),
  );
  return shallowest.filter(({ path }) => blocked.every(({ entry }) => entry !== path));
}

function isInside(path: string, directories: ReadonlySet<string>): boolean {
  return path !== '.' && (directories.has(dirname(path)) || isInside(dirname(path), directories));
}

function depthOf(path: string): number {
  return path.split('/').length - 1;
}

async function gitLines(
  directory: string,
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<readonly string[]> {
  const git = gitCommand(['-C', directory, ...args]);
  const output = await createPrograms().run({
    executable: 'git',
    arguments: git.arguments,
    env: { ...env, ...git.env },
    timeoutMs,
  });
  return output.ok ? output.value.stdout.split('\n').filter((line) => line !== '') : [];
}
