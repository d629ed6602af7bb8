// `fault`: injects faults into running VMs, and heals every kind of fault. A fault is recorded before it takes effect,
// and until it has been removed, so `fault heal` finds it after any interruption.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { all, fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { unknownDisk } from '../../core/plan/authorize-disk.ts';
import { selectNodes, sortedNodeRecords } from '../../core/plan/desired.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import { vmFaults, withoutVmFaults, withVmFault } from '../../core/plan/vm-faults.ts';
import type { Evidence } from '../../core/recovery/evidence.ts';
import type { FaultReport } from '../../core/report/reports.ts';
import { rootDiskPath } from '../../core/spec/disks.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { updateNode } from '../../core/state/nodes.ts';
import type { VmFault } from '../../core/state/vm-faults.ts';
import { observeNodes } from '../../engine/inspect/vms.ts';
import { changeFaults } from '../../engine/network/faults.ts';
import { holdLock, withLock } from '../../engine/runtime/lock.ts';
import { recoverInterrupted, requireState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { StateSession } from '../../engine/runtime/state-session.ts';
import { applyVmFaults, removeVmFaults } from '../../engine/steps/vm-faults.ts';
import type { LabRequest } from '../specs.ts';

type FaultRequest = LabRequest<'fault heal'>;

/** Adds the fault to every selected node. Changes nothing if any of them cannot take it. */
export async function injectFault(
  ports: EnginePorts,
  fault: VmFault,
  { scope, signal }: FaultRequest,
): Promise<Result<FaultReport>> {
  const command = fault.kind === 'pause' ? 'fault pause' : 'fault disk';
  const known = await requireNodes(ports, command, scope);
  if (!known.ok) return known;
  return withLock(ports, { command, signal }, async (session) => {
    const recovered = await recoverInterrupted(ports, session, 'recover');
    const selected = recovered.ok ? selectRecords(session.state, scope) : recovered;
    if (!selected.ok) return markNothingChanged(selected);
    const vms = await observeNodes(ports, selected.value, { retry: true });
    const refusals = selected.value.flatMap((record) =>
      findRefusals(session.state, record, vms.get(record.uuid), fault),
    );
    if (refusals.length > 0) return markNothingChanged(fail(...refusals));
    const records = selected.value.map((record) => withVmFault(record, fault));
    const committed = await session.commit((state) =>
      records.reduce((next, record) => updateNode(record.name, () => record)(next), state),
    );
    if (!committed.ok) return committed;
    const applied = all(await Promise.all(records.map((record) => applyVmFaults(ports, session, record))));
    if (!applied.ok) return applied;
    for (const record of records) noteReleasedRequests(ports, record, fault);
    return ok(await listFaults(ports, session.state));
  });
}

function findRefusals(
  state: LabState,
  record: NodeRecord,
  vm: Evidence | undefined,
  fault: VmFault,
): readonly Failure[] {
  const { spec } = record;
  if (fault.kind !== 'pause' && fault.disk !== rootDiskPath && spec.disks.every(({ path }) => path !== fault.disk))
    return [unknownDisk(record, fault.disk)];
  return vmRefusals({ state, record, evidence: vm }, 'inject');
}

/** QEMU finishes the queued requests before it pauses a VM or rearranges its disks. */
function noteReleasedRequests({ events }: EnginePorts, record: NodeRecord, { kind }: VmFault): void {
  if (kind !== 'pause' && kind !== 'disk_errors') return;
  for (const fault of vmFaults(record)) {
    if (fault.kind !== 'disk_stall') continue;
    const text = `${record.name}: the requests that waited for disk ${fault.disk} may have completed. Later requests stall again`;
    events.emit({ kind: 'note', text });
  }
}

/** Removes the selected nodes' faults from their VMs and from the network. One failure does not stop the rest. */
export async function healAllFaults(
  labPorts: EnginePorts,
  { scope, signal }: FaultRequest,
): Promise<Result<FaultReport>> {
  const command = 'fault heal';
  const known = await requireNodes(labPorts, command, scope);
  if (!known.ok) return known;
  return holdLock(labPorts, { command, signal, whenFull: 'delete_old_versions' }, async (ports) => {
    const session = ports.heldLock;
    const selected = selectRecords(session.state, scope);
    if (!selected.ok) return selected;
    const network = await changeFaults(ports, { kind: 'heal', nodes: scope }, signal);
    const vms = await observeNodes(ports, selected.value, { retry: true });
    const healed = await Promise.all(
      selected.value.map((record) => healVm(ports, session, record, vms.get(record.uuid))),
    );
    const result = all<unknown>([network, ...healed]);
    return result.ok ? ok(await listFaults(ports, session.state)) : result;
  });
}

async function healVm(
  ports: EnginePorts,
  session: StateSession,
  record: NodeRecord,
  vm: Evidence | undefined,
): Promise<Result<unknown>> {
  if (vmFaults(record, vm).length > 0) {
    const refusals = vmRefusals({ record, evidence: vm }, 'reset');
    const removed = refusals.length > 0 ? fail(...refusals) : await removeVmFaults(ports, session, record);
    if (!removed.ok) return removed;
    noteFailedFileSystems(ports, record);
  } else if (vm?.kind === 'running' && vm.qmp === 'ours') {
    // A state that was rebuilt has lost its records of faults.
    const removed = await removeVmFaults(ports, session, withoutVmFaults(record));
    if (!removed.ok) return removed;
  }
  return record.vmFaults === undefined
    ? ok(undefined)
    : session.commitOutcome(updateNode(record.name, withoutVmFaults));
}

function noteFailedFileSystems({ events }: EnginePorts, record: NodeRecord): void {
  for (const fault of vmFaults(record)) {
    if (fault.kind !== 'disk_errors' || !fault.disk.startsWith('/')) continue;
    // A guest without a working root file system cannot shut down.
    const repair = fault.disk === rootDiskPath ? 'stop the node with --force, and start it' : 'restart the node';
    const text = `${record.name}: the errors may have made ${fault.disk} read-only or unusable. If so, ${repair}`;
    events.emit({ kind: 'note', text });
  }
}

/** Refuses a wrong name without waiting for the lock. */
async function requireNodes(
  ports: EnginePorts,
  command: string,
  scope: FaultRequest['scope'],
): Promise<Result<unknown>> {
  const state = await requireState(ports, command);
  if (!state.ok) return state;
  return state.value.lab === null ? fail(failure('no_deployment', { command })) : selectRecords(state.value, scope);
}

function selectRecords(state: LabState, scope: FaultRequest['scope']): Result<readonly NodeRecord[]> {
  const nodes = sortedNodeRecords(state).filter(({ phase }) => phase !== 'destroyed');
  const selected = selectNodes(scope, { nodes, skipped: [] });
  return selected.ok ? ok(nodes.filter(({ name }) => selected.value?.includes(name) ?? true)) : selected;
}

async function listFaults(ports: EnginePorts, state: LabState): Promise<FaultReport> {
  const records = sortedNodeRecords(state).filter((record) => vmFaults(record).length > 0);
  const vms = await observeNodes(ports, records);
  const nodes = records.map((record) => ({ name: record.name, faults: vmFaults(record, vms.get(record.uuid)) }));
  return {
    nodes: nodes.filter(({ faults }) => faults.length > 0),
    network: { faults: state.lab?.networkFaults ?? [] },
  };
}
