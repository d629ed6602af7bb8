import { pendingGuestUpdates } from '../../../src/core/guest/pending.ts';
import type { LabState } from '../../../src/core/state/model.ts';
import { isResizeOpen } from '../../../src/core/state/resize.ts';
import { allResources } from '../../../src/core/state/resources.ts';
import type { ModelHost } from '../../fakes/model-host.ts';

/** Summarizes the final state without the identifiers, versions and times that vary between runs. */
export function endState(host: ModelHost, last: LabState | null | undefined): object {
  const nodes = Object.values(last?.nodes ?? {}).map((node) => ({
    name: node.name,
    phase: node.phase,
    power: node.vm.outputs['power'],
    resources: allResources(node).map((resource) => `${resource.kind} ${resource.state}`),
    pendingUpdates: last === null || last === undefined ? [] : pendingGuestUpdates(node, last),
    resize: isResizeOpen(node),
    growth: allResources(node).map((resource) => resource.outputs['growthDue'] ?? false),
  }));
  return {
    vms: [...host.vms.values()].map(({ state, cpus, memoryBytes }) => ({ state, cpus, memoryBytes })),
    diskBytes: [...host.files.values()].flatMap((text) => /"virtualSizeBytes":(\d+)/u.exec(text)?.[1] ?? []).sort(),
    specs: Object.values(last?.lab?.applied ?? {}).map((node) => node.specHash),
    files: [...host.files.keys()].map((file) => file.replaceAll(/[0-9a-f]{8}(-[0-9a-f-]{27})?/gu, 'ID')).sort(),
    nodes,
    snapshots: last?.lab?.snapshots?.map(({ name, complete }) => ({ name, complete })),
    retained: last?.retained.map((disk) => disk.path),
    operation: last?.operation ?? null,
    owner: last?.fence.owner ?? null,
    control: last?.lab?.control ?? null,
  };
}
