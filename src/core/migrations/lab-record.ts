// A lab of 0.1 has no record in the registry, and neither has a lab that was filled through its lab directory.
import { posix } from 'node:path';
import { isAtOrBelow } from '../base/paths.ts';
import type { Operation } from '../state/model.ts';

/**
 * The project that a history names, newest operation first. Prefers the manifest that last created a node, because
 * another project may have started the nodes since. A saved manifest in `home` is in no project.
 */
export function projectOfHistory(history: readonly Operation[], home: string): string | null {
  const applied = history.filter(({ manifest }) => manifest?.path.startsWith('/') && !isAtOrBelow(manifest.path, home));
  const origin = applied.find(({ steps }) => steps.some(({ action }) => action.kind === 'create_root_disk'));
  const { manifest = null } = origin ?? applied[0] ?? {};
  return manifest && posix.dirname(manifest.path);
}
