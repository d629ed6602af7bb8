// Steps that delete a node's files, retain its persistent disks and erase the lab directory.
import { ok, type Result } from '../../core/errors/result.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { nicsLimit } from '../../core/spec/nics.ts';
import { nicSocket, relaySockets, rootShellSocket } from '../../core/spec/vm.ts';
import { retainDisk } from '../../core/state/disks.ts';
import { applyRemoval } from '../../core/state/nodes.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { Running } from '../../core/state/permits.ts';
import type { RemoveFileAction } from '../../ports/state.ts';
import { type Effect, type NodeContext, getNodeRecord, shareSockets } from '../runtime/context.ts';
import type { StepUpdate } from '../runtime/step-runner.ts';
import { releaseBaseImages, releaseFrozenFiles } from './base-images.ts';
import { releaseHostResources } from './power.ts';

const done: Result<StepUpdate> = ok({});

/** Stops share servers and deletes sockets. Precondition: the previous step proved that QEMU has exited. */
const removeRuntime: Effect<'remove_runtime'> = async (context, permit) => {
  const { nodeFiles, layout } = context.ports;
  const released = await releaseHostResources(context, permit);
  if (!released.ok) return released;
  const shares = shareSockets(layout, getNodeRecord(context));
  const vmSockets = layout.sockets(permit.uuid);
  const { monitor, probe, console, network, lock } = vmSockets;
  // The node may have had more NICs before a reload.
  const nics = Array.from({ length: nicsLimit }, (_, index) => nicSocket(vmSockets, index));
  const shell = rootShellSocket(vmSockets);
  const sockets = [monitor, probe, console, shell, network, relaySockets(vmSockets).monitor, ...shares, ...nics];
  const removed = await nodeFiles.removeSockets(permit, { sockets, lock });
  return removed.ok ? done : removed;
};

const removeRootDisk: Effect<'remove_root_disk'> = (context, permit) =>
  removeFiles(context, permit, [labPaths.rootDisk(getNodeRecord(context).folder)]);

const removeDataDisk: Effect<'remove_data_disk'> = (context, permit) =>
  removeFiles(context, permit, [labPaths.dataDisk(permit.diskUuid)]);

const removeSeed: Effect<'remove_seed'> = (context, permit) =>
  removeFiles(context, permit, [labPaths.seed(getNodeRecord(context).folder)]);

const removeFirmwareVars: Effect<'remove_firmware_vars'> = (context, permit) =>
  removeFiles(context, permit, [labPaths.firmwareVars(getNodeRecord(context).folder)]);

const removeHostKey: Effect<'remove_host_key'> = (context, permit) => {
  const key = labPaths.hostKey(permit.uuid);
  return removeFiles(context, permit, [`${key}.pub`, key]);
};

/**
 * Moves a persistent disk to the state's retained list without changing its file. A disk that has no file is skipped,
 * because its entry would block every later node with the same name.
 */
const retainDataDisk: Effect<'retain_data_disk'> = async (context, permit, record) => {
  const { clock, hypervisor, layout, nodeFiles } = context.ports;
  const file = layout.absolute(labPaths.dataDisk(permit.diskUuid));
  // An unreadable file may still hold data, so it is retained.
  const { kind } = await nodeFiles.probe(file);
  if (kind === 'absent' || kind === 'other') return done;
  const resource = getNodeRecord(context).disks.find(({ diskUuid }) => diskUuid === permit.diskUuid);
  // A rebuilt state has only the requested size. Record the actual size, which later checks compare with the file.
  const image = resource?.outputs.virtualSizeBytes === undefined ? await hypervisor.inspectImage(file) : null;
  if (image?.ok === true) {
    const recorded = await record({ outputs: { virtualSizeBytes: image.value.virtualSizeBytes } });
    if (!recorded.ok) return recorded;
  }
  const at = clock.now();
  return ok({ change: (state) => retainDisk(state, { action: permit, at }) });
};

const removeRetainedDisk: Effect<'remove_retained_disk'> = async (context, permit) => {
  const removed = await removeFiles(context, permit, [labPaths.dataDisk(permit.diskUuid)]);
  const released = removed.ok ? await releaseFrozenFiles(context, permit) : removed;
  return released.ok ? ok({ change: (state) => applyRemoval(state, permit) }) : released;
};

const eraseLabDirectory: Effect<'erase_home'> = async (context, permit) => {
  const erased = await context.ports.home.erase(permit);
  return erased.ok ? done : erased;
};

async function removeFiles(
  context: NodeContext,
  permit: Running<RemoveFileAction>,
  relativePaths: readonly string[],
): Promise<Result<StepUpdate>> {
  for (const file of relativePaths) {
    const removed = await context.ports.nodeFiles.removeFile(permit, context.ports.layout.absolute(file));
    if (!removed.ok) return removed;
  }
  return done;
}

/** The last step for an instance. For the current one, one commit marks the node destroyed and moves the control role. */
async function removeInstanceDirectory(
  context: NodeContext,
  permit: Running<ActionOf<'remove_node_record' | 'remove_other_life'>>,
): Promise<Result<StepUpdate>> {
  const { layout, nodeFiles } = context.ports;
  const released = await releaseBaseImages(context, permit);
  if (!released.ok) return released;
  const removed = await nodeFiles.removeNodeDirectory(permit, layout.absolute(getNodeRecord(context).folder));
  return removed.ok ? ok({ change: (state) => applyRemoval(state, permit) }) : removed;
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
  remove_node_record: removeInstanceDirectory,
  remove_other_life: removeInstanceDirectory,
  erase_home: eraseLabDirectory,
};
