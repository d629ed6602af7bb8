import { execFileSync } from 'node:child_process';
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { directoryWith } from './read-directory.ts';

export function git(cwd: string, ...args: string[]) {
  const settings = ['user.name=Test', 'user.email=test@example.com', 'protocol.file.allow=always'];
  const env = { PATH: process.env['PATH'], GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_NOSYSTEM: '1' };
  const options = { cwd, env, encoding: 'utf8', stdio: 'pipe' } as const;
  return execFileSync('git', [...settings.flatMap((each) => ['-c', each]), ...args], options).trim();
}

export function writeFiles(directory: string, files: Record<string, string>) {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
}

/** Creates a repository whose only commit has these files. */
export function createRepository(directory: string, files: Record<string, string> = { 'README.md': 'text' }) {
  writeFiles(directory, files);
  git(directory, 'init', '-q');
  git(directory, 'add', '.');
  git(directory, 'commit', '-qm', 'first');
  return directory;
}

/** A temporary directory with the checkout `main` and its linked worktree `feature`. */
export function checkoutWithWorktree() {
  const root = realpathSync(directoryWith({}));
  const main = createRepository(join(root, 'main'));
  git(main, 'worktree', 'add', '-q', '../feature');
  return { root, main, feature: join(root, 'feature'), gitDirectory: join(main, '.git') };
}
