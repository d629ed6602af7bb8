// Changes the shares, the NICs, the data disks, the allowed destinations or the SSH port of an instance, in its node.json and in the state.
import { ok, type Result } from '../../core/errors/result.ts';
import { withDevicesDue } from '../../core/guest/pending.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { commitDisks, disksLeftOut, withDisks } from '../../core/state/disk-layout.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { commitDevices, updateInstance, withNics, withShares } from '../../core/state/nodes.ts';
import type { Running } from '../../core/state/permits.ts';
import { encodeNodeFile } from '../../core/state/serialize.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { switchConfig } from '../inspect/network.ts';
import { listLabVms } from '../inspect/orphans.ts';
import { type Effect, getLab, getNodeRecord, type NodeContext } from '../runtime/context.ts';
import type { RecordUpdate, StepUpdate } from '../runtime/step-runner.ts';
import { withReservedPorts } from './host-ports.ts';

/** Replaces the shares. The preceding step has stopped the VM and the servers of its old shares. */
const setShares: Effect<'set_shares'> = (context, permit) =>
  changeDevices(context, permit, (record) => withShares(record, permit.shares, permit.savedTag));

/** Replaces the NICs of a stopped VM. The next guest setup configures them. */
const setNics: Effect<'set_nics'> = (context, permit) =>
  changeDevices(context, permit, (record) => withNics(record, permit));

/** The commit comes first, because the steps of other nodes also configure the switch from the state. */
const setDestinations: Effect<'set_destinations'> = async (context, permit, recordUpdate) => {
  const { ports, session } = context;
  const edit = (record: NodeRecord): NodeRecord =>
    withNics(record, { ...record.spec, destinations: permit.destinations });
  const written = await rewriteNodeFile(context, permit, edit(getNodeRecord(context)));
  if (!written.ok) return written;
  const committed = await recordUpdate({
    change: (state) => commitDevices(state, permit, edit, ports.identifiers.sha256),
  });
  if (!committed.ok) return committed;
  const config = switchConfig(ports, session.state);
  const applied = await ports.labSwitch.connect(permit, config, { starting: permit.uuid, isNew: false });
  return applied.ok ? ok({}) : applied;
};

/** Attaches and detaches the data disks of a stopped VM. Later steps create the files of new disks. */
const setDisks: Effect<'set_disks'> = async (context, permit) => {
  const { clock, events, identifiers } = context.ports;
  const changed = withDisks(getNodeRecord(context), permit, context.session.state.retained);
  const written = await rewriteNodeFile(context, permit, changed);
  if (!written.ok) return written;
  const { node } = permit;
  const paths = disksLeftOut(getNodeRecord(context), permit).map(({ path }) => path);
  if (paths.length > 0) events.emit({ kind: 'warning', node, warning: warning('disks_detached', { node, paths }) });
  const change = { name: node, layout: permit, at: clock.now() };
  return ok({
    change: (state) => updateInstance(permit, withDevicesDue)(commitDisks(state, change, identifiers.sha256)),
  });
};

async function changeDevices(
  context: NodeContext,
  permit: Running<ActionOf<'set_shares' | 'set_nics'>>,
  change: (record: NodeRecord) => NodeRecord,
): Promise<Result<StepUpdate>> {
  const written = await rewriteNodeFile(context, permit, change(getNodeRecord(context)));
  if (!written.ok) return written;
  const commit = (record: NodeRecord): NodeRecord => withDevicesDue(change(record));
  return ok({ change: (state) => commitDevices(state, permit, commit, context.ports.identifiers.sha256) });
}

/** Moves a busy SSH port. The new port is committed before QEMU launches, so an adopted VM always matches the state. */
export async function moveBusySshPort(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm'>>,
  record: RecordUpdate,
): Promise<Result<void>> {
  const { ports, name } = context;
  const { sshPort } = getNodeRecord(context);
  if (sshPort === null || (await ports.resources.checkPort('127.0.0.1', sshPort)) === null) return ok(undefined);
  const holder = ports.processes.findPortHolder('127.0.0.1', sshPort, 'tcp');
  // A previous lock owner may have just launched this VM, which must keep its port.
  if (listLabVms(ports).some(({ pid, uuid }) => pid === holder?.pid && uuid === permit.uuid)) return ok(undefined);
  return withReservedPorts(context, async (reserved) => {
    const free = await ports.resources.freeLoopbackPort(reserved);
    if (!free.ok) return free;
    const move = (instance: NodeRecord): NodeRecord => ({ ...instance, sshPort: free.value });
    const written = await rewriteNodeFile(context, permit, move(getNodeRecord(context)));
    const recorded = written.ok ? await record({ change: updateInstance(permit, move) }) : written;
    if (!recorded.ok) return recorded;
    ports.events.emit({
      kind: 'warning',
      node: name,
      warning: warning('ssh_port_moved', { from: sshPort, to: free.value, holder }),
    });
    return recorded;
  });
}

/** Call this before the commit, so that repeating an interrupted step also repeats the write. */
function rewriteNodeFile(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm' | 'set_shares' | 'set_nics' | 'set_destinations' | 'set_disks'>>,
  record: NodeRecord,
): Promise<Result<void>> {
  const { layout, nodeFiles } = context.ports;
  const text = encodeNodeFile(record, getLab(context).id);
  return nodeFiles.replaceNodeRecord(permit, layout.absolute(record.folder), text);
}

/** Pins QEMU's default machine type if the node's type is no longer available. The VM must be stopped. */
export async function replaceRemovedMachineType(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm'>>,
  recordUpdate: RecordUpdate,
): Promise<Result<unknown>> {
  const { machine } = getNodeRecord(context);
  const supported = context.host?.features.machines ?? [];
  const [type] = supported;
  if (machine === null || type === undefined || supported.includes(machine.type)) return ok(undefined);
  context.ports.events.emit({
    kind: 'warning',
    node: context.name,
    warning: warning('machine_type_replaced', { from: machine.type, to: type }),
  });
  return recordUpdate({ change: updateInstance(permit, (record) => ({ ...record, machine: { ...machine, type } })) });
}

export const deviceEffects = {
  set_shares: setShares,
  set_nics: setNics,
  set_destinations: setDestinations,
  set_disks: setDisks,
};
