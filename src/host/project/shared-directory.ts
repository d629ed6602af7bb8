// Describes a shared directory from its files alone. A guest may have written them, so Git never runs here.
import { lstat, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import type { SharedDirectory } from '../../core/shares/paths.ts';
import { inspectCheckout } from '../git/checkout.ts';

/** A directory that cannot be read is described as an ordinary one, and preflight reports it. */
export async function inspectShare(directory: string, guestDirs: readonly string[]): Promise<SharedDirectory> {
  const realPath = await realpath(directory).catch(() => directory);
  const blocked = await Promise.all(guestDirs.map((entry) => findObstacle(realPath, entry)));
  return { realPath, ...(await inspectCheckout(realPath)), blocked: blocked.filter((each) => each !== null) };
}

async function findObstacle(root: string, entry: string): Promise<SharedDirectory['blocked'][number] | null> {
  let path = '';
  for (const name of entry.split('/')) {
    path = join(path, name);
    const stats = await lstat(join(root, path)).catch(() => null);
    if (stats === null) return null;
    if (!stats.isDirectory()) return { entry, path, kind: stats.isSymbolicLink() ? 'symlink' : 'file' };
  }
  return null;
}
