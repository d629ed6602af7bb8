// Gives a mini guest the host's Git, whose commands for worktrees and maintenance are all built in.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

/** Fills a directory that the guest has at /tools. Its `bin` goes on the guest's PATH. */
export function stageHostGit(directory: string): void {
  mkdirSync(join(directory, 'bin'), { recursive: true });
  const libraries = execFileSync('ldd', ['/usr/bin/git'], { encoding: 'utf8' }).match(/\/\S+/gu) ?? [];
  for (const file of ['/usr/bin/git', ...libraries]) copyFileSync(file, join(directory, basename(file)));
  const loader = basename(libraries.find((file) => file.includes('/ld-')) ?? '');
  const wrapper = `#!/bin/sh\nGIT_EXEC_PATH=/tools/bin exec /tools/${loader} --library-path /tools /tools/git "$@"\n`;
  writeFileSync(join(directory, 'bin', 'git'), wrapper, { mode: 0o755 });
}
