import { execFileSync } from 'node:child_process';
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../checkout.ts';

/** Makes `directory` a repository with the working tree's files, without dependencies or a build. Returns the files. */
export function commitWorkingTree(directory: string): string[] {
  const files = git(checkout, ['ls-files', '-z', '--cached', '--others', '--exclude-standard'])
    .split('\0')
    .filter((file) => file !== '' && existsSync(join(checkout, file)));
  for (const file of files) cpSync(join(checkout, file), join(directory, file), { verbatimSymlinks: true });
  const config = ['-c', 'user.name=test', '-c', 'user.email=test@example.invalid', '-c', 'commit.gpgsign=false'];
  for (const args of [['init'], ['add', '.'], ['commit', '-m', 'Snapshot']]) git(directory, [...config, ...args]);
  return files;
}

function git(cwd: string, args: string[]): string {
  return execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe', timeout: 60_000 });
}
