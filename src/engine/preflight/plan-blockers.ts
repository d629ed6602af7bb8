// Finds the problems with files that `up` would meet, so that `plan` can show them.
import type { Failure } from '../../core/errors/result.ts';
import type { Plan } from '../../core/plan/model.ts';
import { blockedBy } from '../../core/plan/planner.ts';
import type { NodeSpec } from '../../core/spec/spec.ts';
import type { LabState } from '../../core/state/model.ts';
import type { FilePorts } from '../inspect/disks.ts';
import type { SourcePorts } from '../inspect/shares.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { checkShareSources, checkShareOverlaps } from './preflight.ts';
import { disksToReattach, checkNodeFiles, checkRetainedFile } from './storage.ts';

export type FileCheckPorts = FilePorts & Pick<EnginePorts, 'layout'> & SourcePorts;

/**
 * Adds the blockers that `up` would find in node files, retained disks and shared directories. The ports are loaded
 * only if there is something to check, which keeps `plan` fast.
 */
export async function addFileBlockers(
  plan: Plan,
  state: LabState | null,
  loadPorts: () => Promise<FileCheckPorts>,
): Promise<Plan> {
  const starting = plan.nodes.flatMap(({ name, outcome, effects }) => {
    const record = outcome === 'unchanged' && effects.starts ? state?.nodes[name] : undefined;
    return record?.phase === 'committed' ? [record] : [];
  });
  const created = plan.nodes.flatMap(({ outcome, committed, desired }) =>
    outcome === 'create' && committed === null && desired !== null ? [desired.spec] : [],
  );
  const retained = created.flatMap((spec) => disksToReattach(spec, state, []));
  const sharing = [...created, ...starting.map(({ spec }) => spec)].filter(({ shares }) => shares.length > 0);
  if (starting.length + retained.length + sharing.length === 0) return plan;
  const ports = await loadPorts();
  const failures = await Promise.all([
    ...starting.map((record) => checkNodeFiles(ports, record)),
    ...retained.map((disk) => checkRetainedFile(ports, disk, null)),
    checkShares(ports, sharing, plan),
  ]);
  return { ...plan, blocked: [...plan.blocked, ...failures.flat().map(blockedBy)] };
}

async function checkShares(
  ports: FileCheckPorts,
  sharing: readonly NodeSpec[],
  plan: Plan,
): Promise<readonly Failure[]> {
  if (sharing.length === 0) return [];
  const specs = plan.nodes.flatMap(({ desired }) => desired?.spec ?? []);
  const allShares = specs.map(({ name: node, shares }) => ({ node, shares }));
  return [...(await checkShareSources(ports, sharing)), ...checkShareOverlaps(ports, allShares)];
}
