// Gives a mini guest the host's Git, whose commands for worktrees and maintenance are all built in.
import { execFileSync } from 'node:child_process';
import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Lab } from '../open-lab.ts';

/** Installs the files of `stageHostGit` in a guest that has them in /tmp/git-tools. Needs root there. */
export const installStagedGit = 'mv /tmp/git-tools /tools; ln -s /tools/bin/git /usr/bin/git; sync';

/** Fills a directory that the guest has at `root`. Its `bin` goes on the guest's PATH. */
export function stageHostGit(directory: string, root = '/tools'): void {
  mkdirSync(join(directory, 'bin'), { recursive: true });
  const libraries = execFileSync('ldd', ['/usr/bin/git'], { encoding: 'utf8' }).match(/\/\S+/gu) ?? [];
  for (const file of ['/usr/bin/git', ...libraries]) copyFileSync(file, join(directory, basename(file)));
  const loader = basename(libraries.find((file) => file.includes('/ld-')) ?? '');
  const wrapper = `#!/bin/sh\nGIT_EXEC_PATH=${root}/bin exec ${root}/${loader} --library-path ${root} ${root}/git "$@"\n`;
  writeFileSync(join(directory, 'bin', 'git'), wrapper, { mode: 0o755 });
}

/** Copies the host's Git to the root disk of a running guest, whose manifest then needs no share for it. */
export async function installHostGit(lab: Lab, node: string): Promise<void> {
  const tools = join(lab.folder, 'git-tools');
  stageHostGit(tools);
  await lab.check(['cp', '-r', tools, `${node}:/tmp/git-tools`]);
  await lab.guest(node, installStagedGit, { sudo: true, errexit: true });
}

/** The host of `qemu10` has no Git. This copies Git to `directory`, and returns a PATH that also has it. */
export function pathWithGit(directory: string, path = '/usr/bin:/bin'): string {
  stageHostGit(directory, directory);
  chmodSync(directory, 0o755);
  return `${path}:${directory}/bin`;
}
