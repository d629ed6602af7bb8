// Tracks a resize in the state. The requested sizes are stored as `asked*` outputs until the resize is committed, so
// that a later command can resume it.
import type { NodeName, Sha256 } from '../base/primitives.ts';
import { hashSpec, type NodeSizes, type NodeSpec, sizesOf, withSizes } from '../spec/spec.ts';
import { formatSize } from '../spec/units.ts';
import type { NodeRecord, LabState } from './model.ts';
import { updateNode } from './nodes.ts';
import { type Resource, withOutputs, mapResources } from './resources.ts';

/** Records the requested sizes. `startDue` means that the VM is running and must run again afterwards. */
export function beginResize(
  record: NodeRecord,
  target: NodeSizes,
  { startDue }: { readonly startDue: boolean },
): NodeRecord {
  const withTarget = (resource: Resource): Resource => {
    if (resource.kind === 'vm')
      return withOutputs(resource, { askedCpus: target.cpus, askedMemoryBytes: target.memoryBytes, startDue });
    if (resource.kind === 'root_disk') return withOutputs(resource, { askedBytes: target.rootDiskBytes });
    const bytes = resource.kind === 'data_disk' && resource.disk !== null ? target.disks[resource.disk] : undefined;
    return bytes === undefined ? resource : withOutputs(resource, { askedBytes: bytes });
  };
  return mapResources(record, withTarget);
}

/** Closes the resize by copying the requested sizes to each node's spec and applied configuration. */
export function commitResize(state: LabState, nodes: readonly NodeName[], sha256: Sha256): LabState {
  return nodes.reduce((next, name) => commitNodeResize(next, name, sha256), state);
}

function commitNodeResize(state: LabState, name: NodeName, sha256: Sha256): LabState {
  const record = state.nodes[name];
  const lab = state.lab;
  const applied = lab?.applied[name];
  if (record === undefined || lab === null || applied === undefined) return state;
  const spec = withSizes(applied.spec, sizesOf(requestedSpec(record)));
  const specHash = hashSpec({ envelope: lab.envelope, node: spec }, sha256);
  const updated = { ...lab, applied: { ...lab.applied, [name]: { ...applied, spec, specHash } } };
  return updateNode(name, endResize)({ ...state, lab: updated });
}

function endResize(record: NodeRecord): NodeRecord {
  const ended = mapResources(record, (resource): Resource => {
    const {
      askedCpus: _cpus,
      askedMemoryBytes: _memory,
      askedBytes: _bytes,
      startDue: _start,
      ...outputs
    } = resource.outputs;
    return { ...resource, outputs };
  });
  return { ...ended, spec: requestedSpec(record) };
}

/** The requested and observed value of one manifest variable. */
export interface SizeProgress {
  readonly path: string;
  readonly asked: string | number;
  readonly seen: string | number;
}

/**
 * Lists the sizes that an open resize changes, or returns null if none is open. CPUs and memory count only once the
 * guest uses them.
 */
export function resizeProgress(record: NodeRecord): readonly SizeProgress[] | null {
  if (!isResizeOpen(record)) return null;
  const before = sizesByPath(record.spec);
  const requested = sizesByPath(requestedSpec(record));
  const observed = sizesByPath(limitToGuestUsage(record, observedSpec(record)));
  return [...requested].flatMap(([path, size]): readonly SizeProgress[] => {
    const actual = observed.get(path) ?? size;
    return size === before.get(path) && size === actual ? [] : [{ path, asked: size, seen: actual }];
  });
}

function sizesByPath(spec: NodeSpec): ReadonlyMap<string, string | number> {
  return new Map<string, string | number>([
    ['vm_cpu', spec.cpus],
    ['vm_mem', formatSize(spec.memoryBytes)],
    ['vm_disk', formatSize(spec.rootDiskBytes)],
    ...spec.disks.map(({ path, sizeBytes }) => [`vm_disks[${path}].size`, formatSize(sizeBytes)] as const),
  ]);
}

function limitToGuestUsage(record: NodeRecord, observed: NodeSpec): NodeSpec {
  const vm = record.vm.outputs;
  if (vm.power === 'stopped') return observed;
  const cpus = Math.min(observed.cpus, vm.guestCpus ?? observed.cpus);
  const guestBytes = vm.guestMemoryBytes ?? observed.memoryBytes;
  // The kernel does not report a round number, so round to whole MiB.
  const memoryBytes = Math.min(observed.memoryBytes, Math.round(guestBytes / 2 ** 20) * 2 ** 20);
  return { ...observed, cpus, memoryBytes };
}

/** True between `beginResize` and `commitResize`, which may happen in different commands. */
export function isResizeOpen(record: NodeRecord): boolean {
  return typeof record.vm.outputs.askedCpus === 'number';
}

/** True when a VM that was stopped for a resize has not been started again. */
export function isStartDue(record: NodeRecord): boolean {
  return record.vm.outputs.startDue === true;
}

/** The node's spec with the sizes that an open resize requested. */
export function requestedSpec(record: NodeRecord): NodeSpec {
  const vm = record.vm.outputs;
  return withOutputSizes(record, 'askedBytes', {
    cpus: vm.askedCpus ?? null,
    memoryBytes: vm.askedMemoryBytes ?? null,
  });
}

/** The node's spec with the last observed sizes of its disks and, if it is running, of its VM. */
export function observedSpec(record: NodeRecord): NodeSpec {
  const vm = record.vm.outputs;
  const isUp = vm.power === 'running' || vm.power === 'launched';
  return withOutputSizes(record, 'virtualSizeBytes', isUp ? vm : {});
}

function withOutputSizes(
  record: NodeRecord,
  diskOutput: 'askedBytes' | 'virtualSizeBytes',
  vm: Pick<Resource['outputs'], 'cpus' | 'memoryBytes'>,
): NodeSpec {
  const { spec } = record;
  const disks = record.disks.flatMap(({ disk, outputs }) => {
    const bytes = outputs[diskOutput] ?? null;
    return bytes === null ? [] : [[disk, bytes] as const];
  });
  return withSizes(spec, {
    cpus: vm.cpus ?? spec.cpus,
    memoryBytes: vm.memoryBytes ?? spec.memoryBytes,
    rootDiskBytes: record.rootDisk.outputs[diskOutput] ?? spec.rootDiskBytes,
    disks: Object.fromEntries(disks),
  });
}
