// Keeps the nodes of a moved project from starting with the directory that has taken its old path.
import { existsSync } from 'node:fs';
import { isAtOrBelow } from '../core/base/paths.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { directories } from './compose.ts';
import type { OperationContext } from './context.ts';
import { firstManifest, isInPlace, readWorkdirs, workdirsOf } from './selection/selection.ts';

/**
 * Fails if a node shares a path of the project that another directory has taken, or if its work directory lies outside
 * the project, although the project's manifest shares the project.
 */
export async function requireProjectShares(
  { selected, readOnlyPorts }: OperationContext,
  scope: readonly string[] | null,
): Promise<Result<void>> {
  const project = selected?.project ?? null;
  if (selected === undefined || project === null) return ok(undefined);
  const overlaps = (share: string): boolean => isAtOrBelow(share, project) || isAtOrBelow(project, share);
  const isReplaced = existsSync(project) && !isInPlace(selected);
  const ports = readOnlyPorts();
  const state = ports.ok ? await ports.value.store.read() : ports;
  for (const applied of Object.values((state.ok ? state.value : null)?.lab?.applied ?? {})) {
    const workdirs = workdirsOf([applied]);
    const [host] = workdirs.filter((share) => existsSync(share));
    const { name: node, shares } = applied.spec;
    if (scope?.includes(node) === false) continue;
    const taken = isReplaced
      ? shares.find((share) => isAtOrBelow(directories.realPath(share.host), project))
      : undefined;
    if (taken !== undefined) {
      const problem = `another directory has taken the path ${project}. Run attach in the lab's project`;
      const next = [['attach', selected.name ?? '', 'DIRECTORY']];
      return fail({ ...failure('share_not_mounted', { node, guest: taken.guest, problem, next }), left: 'nothing' });
    }
    if (host === undefined || workdirs.some(overlaps)) continue;
    const manifest = await firstManifest([project]);
    if (manifest === null || !(await readWorkdirs(manifest)).some(overlaps)) continue;
    const [guest = ''] = applied.sessions?.workdirs ?? [];
    const next = [['reload', '--shares', '-f', manifest, node]];
    const problem = `the node has ${host}, but its project is in ${project}`;
    return fail({ ...failure('share_not_mounted', { node, guest, problem, next }), left: 'nothing' });
  }
  return ok(undefined);
}
