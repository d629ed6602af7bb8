// Asks Git about the repository of a directory.
import { hash } from 'node:crypto';
import { basename, dirname } from 'node:path';
import { realPath } from '../files/fs.ts';
import { type Env, gitLines } from './run.ts';
import { gitEnvironment } from './settings.ts';

const maxMarks = 16;

/**
 * Shallow clones have different root commits, and a repository may have no origin. The URL may hold a password.
 * A repository whose history takes too long to walk is known by its origin alone.
 */
export function repositoryMarks(directory: string): readonly string[] {
  const digests = gitLines(directory, ['config', '--local', '--get', 'remote.origin.url']).map((url) =>
    hash('sha256', url.replace(/(?:\.git)?\/*$/u, '')),
  );
  return [...digests, ...gitLines(directory, ['rev-list', '--max-parents=0', 'HEAD', '--'])].slice(0, maxMarks);
}

/** The name and the email address that the user's Git configuration gives in the working directory. */
export function readGitIdentity({ env, cwd }: { readonly env: Env; readonly cwd: string | null }): {
  readonly [key in 'name' | 'email']?: string;
} {
  const variables = gitEnvironment({ HOME: process.env['HOME'], ...env });
  const lines = gitLines(cwd ?? '/', ['config', '--get-regexp', '^user\\.(name|email)$'], variables);
  const matches = lines.map((line) => /^user\.(name|email) (.+)$/u.exec(line)).filter((match) => match !== null);
  return Object.fromEntries(matches.map(([, key = '', value = '']) => [key, value]));
}

/** Follows links, and asks the file's own repository, whoever owns it. A file whose edits Git overlooks does not count. */
export function isTrackedByGit(file: string, env: Env): boolean {
  const path = realPath(file);
  const args = ['-c', 'safe.directory=*', '--literal-pathspecs', 'ls-files', '-v', '--', basename(path)];
  return gitLines(dirname(path), args, gitEnvironment(env)).some((line) => line.startsWith('H '));
}
