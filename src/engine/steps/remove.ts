// Steps that delete a node's files, retain its persistent disks and erase the lab directory.
import { ok, type Result } from '../../core/errors/result.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { relaySockets } from '../../core/spec/vm.ts';
import { retainDisk } from '../../core/state/disks.ts';
import { removeInstance, markDestroyed } from '../../core/state/nodes.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { Running } from '../../core/state/permits.ts';
import type { RemoveFileAction } from '../../ports/state.ts';
import { switchMembers } from '../inspect/network.ts';
import { type Effect, type NodeContext, getNodeRecord, shareSockets } from '../runtime/context.ts';
import type { StepUpdate } from '../runtime/step-runner.ts';
import { releaseBaseImages } from './base-images.ts';

const done: Result<StepUpdate> = ok({});

/** Stops share servers and deletes sockets. Precondition: the previous step proved that QEMU has exited. */
const removeRuntime: Effect<'remove_runtime'> = async (context, running) => {
  const { nodeFiles, layout, hypervisor } = context.ports;
  const shares = shareSockets(layout, getNodeRecord(context));
  const stopped = await hypervisor.stopShares(running, shares);
  if (!stopped.ok) return stopped;
  await context.ports.guest.disconnect(running.uuid);
  const switchStopped = await context.ports.labSwitch.stopIfUnused(
    running,
    switchMembers(context.ports, context.session.state),
  );
  if (!switchStopped.ok) return switchStopped;
  const vmSockets = layout.sockets(running.uuid);
  const { monitor, probe, console, network, lock } = vmSockets;
  const relay = relaySockets(vmSockets);
  const sockets = [monitor, probe, console, network, relay.control, relay.monitor, ...shares];
  const removed = await nodeFiles.removeSockets(running, { sockets, lock });
  return removed.ok ? done : removed;
};

const removeRootDisk: Effect<'remove_root_disk'> = (context, running) =>
  removeFiles(context, running, [labPaths.rootDisk(getNodeRecord(context).folder)]);

const removeDataDisk: Effect<'remove_data_disk'> = (context, running) =>
  removeFiles(context, running, [labPaths.dataDisk(running.diskUuid)]);

const removeSeed: Effect<'remove_seed'> = (context, running) =>
  removeFiles(context, running, [labPaths.seed(getNodeRecord(context).folder)]);

const removeFirmwareVars: Effect<'remove_firmware_vars'> = (context, running) =>
  removeFiles(context, running, [labPaths.firmwareVars(getNodeRecord(context).folder)]);

const removeHostKey: Effect<'remove_host_key'> = (context, running) => {
  const key = labPaths.hostKey(running.uuid);
  return removeFiles(context, running, [`${key}.pub`, key]);
};

/**
 * Moves a persistent disk to the state's retained list without changing its file. A disk that has no file is skipped,
 * because its entry would block every later node with the same name.
 */
const retainDataDisk: Effect<'retain_data_disk'> = async (context, running, record) => {
  const { clock, hypervisor, layout, nodeFiles } = context.ports;
  const file = layout.absolute(labPaths.dataDisk(running.diskUuid));
  // An unreadable file may still hold data, so it is retained.
  const { kind } = await nodeFiles.probe(file);
  if (kind === 'absent' || kind === 'other') return done;
  const resource = getNodeRecord(context).disks.find(({ diskUuid }) => diskUuid === running.diskUuid);
  // A rebuilt state has only the requested size. Record the actual size, which later checks compare with the file.
  const image = resource?.outputs.virtualSizeBytes === undefined ? await hypervisor.inspectImage(file) : null;
  if (image?.ok === true) {
    const recorded = await record({ outputs: { virtualSizeBytes: image.value.virtualSizeBytes } });
    if (!recorded.ok) return recorded;
  }
  const at = clock.now();
  return ok({ change: (state) => retainDisk(state, { action: running, at }) });
};

const removeRetainedDisk: Effect<'remove_retained_disk'> = async (context, running) => {
  const removed = await removeFiles(context, running, [labPaths.dataDisk(running.diskUuid)]);
  if (!removed.ok) return removed;
  return ok({
    change: (state) => ({
      ...state,
      retained: state.retained.filter((disk) => disk.diskUuid !== running.diskUuid),
    }),
  });
};

/** The last step of a destroy. One commit marks the node destroyed and reassigns the control role. */
const removeNodeRecord: Effect<'remove_node_record'> = async (context, running) => {
  const removed = await removeInstanceDirectory(context, running);
  return removed.ok ? ok({ change: (state) => markDestroyed(state, running.node) }) : removed;
};

/** The last step for a superseded instance or an abandoned replacement. The node itself remains. */
const removeOtherInstance: Effect<'remove_other_life'> = async (context, running) => {
  const removed = await removeInstanceDirectory(context, running);
  return removed.ok ? ok({ change: (state) => removeInstance(state, running) }) : removed;
};

const eraseLabDirectory: Effect<'erase_home'> = async (context, running) => {
  const erased = await context.ports.home.erase(running);
  return erased.ok ? done : erased;
};

async function removeFiles(
  context: NodeContext,
  running: Running<RemoveFileAction>,
  relativePaths: readonly string[],
): Promise<Result<StepUpdate>> {
  for (const file of relativePaths) {
    const removed = await context.ports.nodeFiles.removeFile(running, context.ports.layout.absolute(file));
    if (!removed.ok) return removed;
  }
  return done;
}

async function removeInstanceDirectory(
  context: NodeContext,
  running: Running<ActionOf<'remove_node_record' | 'remove_other_life'>>,
): Promise<Result<unknown>> {
  const { layout, nodeFiles } = context.ports;
  const released = await releaseBaseImages(context, running);
  return released.ok
    ? nodeFiles.removeNodeDirectory(running, layout.absolute(getNodeRecord(context).folder))
    : released;
}

export const removeEffects = {
  remove_runtime: removeRuntime,
  remove_root_disk: removeRootDisk,
  remove_data_disk: removeDataDisk,
  remove_seed: removeSeed,
  remove_firmware_vars: removeFirmwareVars,
  remove_host_key: removeHostKey,
  retain_data_disk: retainDataDisk,
  remove_retained_disk: removeRetainedDisk,
  remove_node_record: removeNodeRecord,
  remove_other_life: removeOtherInstance,
  erase_home: eraseLabDirectory,
};
