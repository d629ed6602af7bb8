// Records `vm_boot_timeout` in the state, for the commands that read no manifest.
import type { ResolvedLab } from '../manifest/model.ts';
import type { LabState, NodeRecord } from './model.ts';
import { updateInstance } from './nodes.ts';
import { allInstances } from './queries.ts';

/**
 * Covers every instance of the manifest's nodes, because a command also logs in to a control node outside its scope.
 * Returns `state` itself if no timeout differs.
 */
export function recordBootTimeouts(state: LabState, manifest: Pick<ResolvedLab, 'nodes'> | null): LabState {
  const wanted = new Map(manifest?.nodes.map((node) => [node.spec.name, node.bootTimeoutSeconds]));
  let next = state;
  for (const { name, uuid, phase, bootTimeoutSeconds } of allInstances(state)) {
    if (phase === 'destroyed' || !wanted.has(name) || wanted.get(name) === bootTimeoutSeconds) continue;
    next = updateInstance({ node: name, uuid }, (record) => withBootTimeout(record, wanted.get(name)))(next);
  }
  return next;
}

function withBootTimeout({ bootTimeoutSeconds: _, ...record }: NodeRecord, seconds: number | undefined): NodeRecord {
  return seconds === undefined ? record : { ...record, bootTimeoutSeconds: seconds };
}
