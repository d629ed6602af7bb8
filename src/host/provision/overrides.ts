// Checks the directory that `vm_ansible.overrides` names.
import { realpath, stat } from 'node:fs/promises';
import { isAbsolute, join, relative } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import type { OverridesDirectory } from '../../ports/host.ts';
import { realPath } from '../files/fs.ts';
import { listTree, projectExclusions, UnusableFile } from './tree.ts';

/** Throws UnusableFile and file system errors. */
export async function requireOverrides({ subject, path, project, sent }: OverridesDirectory): Promise<void> {
  const [directory, root] = [await realpath(path), realPath(project)];
  if (!(await stat(directory)).isDirectory())
    throw new UnusableFile('is not a directory; name a directory that mirrors the project, such as lab/');
  if (isAtOrBelow(root, directory))
    throw new UnusableFile('contains the project itself; name a separate directory, such as lab/');
  if (sent === undefined) return;

  const excluded = sent.excluded.map(realPath).filter((each) => !isAtOrBelow(root, each));
  const isSent = (real: string): boolean =>
    relative(root, real)
      .split('/')
      .every((name) => name !== '..' && !projectExclusions.has(name)) &&
    !excluded.some((each) => isAtOrBelow(real, each));
  const problem = 'does not reach the control node with the project';
  const route = relative(project, path);
  if (route.startsWith('../') || directory !== join(root, route) || !isSent(directory))
    throw new UnusableFile(`${problem}; use a plain directory below that of the manifest, or run_on: host`);
  const { entries } = await listTree({ subject, path, source: 'input', excluded: [] });
  const lost = entries.find((entry) => !isSent(entry.path) || isAbsolute(entry.target ?? ''));
  if (lost !== undefined)
    throw new UnusableFile(`holds ${lost.name}, which ${problem}; use a copy of that file, or run_on: host`);
}
