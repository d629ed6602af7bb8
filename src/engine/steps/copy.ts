// The steps that freeze a node of the source, and that give a copy the memory of its source.
import { describeFrozenNode } from '../../core/copy/freeze.ts';
import { baseImageName, type FrozenNode } from '../../core/copy/model.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { userDataOfSeed } from '../../core/guest/cloud-init.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { updateInstance } from '../../core/state/nodes.ts';
import { labPaths } from '../../core/state/paths.ts';
import { withOutputs } from '../../core/state/resources.ts';
import { snapshotTag, suspendTag } from '../../core/state/saved-vm.ts';
import { asSaved, findLabSnapshot } from '../../core/state/snapshots.ts';
import { withSuspension } from '../../core/state/suspension.ts';
import { type Effect, getNodeRecord, type NodeContext } from '../runtime/context.ts';
import { baseImagePath, frozenPath } from './base-images.ts';
import { orDiskFull } from './disk-full.ts';
import { savedFiles, saveNode } from './saved-vm.ts';

/** The layers stay with the snapshot, so that later copies only link them. */
const freezeNode: Effect<'freeze_node'> = async (context, permit) => {
  const { ports, freezing, signal } = context;
  const { state } = context.session;
  const record = getNodeRecord(context);
  const snapshot = findLabSnapshot(state, permit.snapshot);
  const saved = snapshot?.nodes.find(({ uuid }) => uuid === permit.uuid);
  if (freezing === undefined || snapshot === undefined || saved === undefined || record.image === null)
    throw new Error(`${context.name} cannot be frozen from snapshot ${permit.snapshot}`);
  const node = describeFrozenNode({ ...freezing, state, snapshot, sha256: ports.identifiers.sha256 }, saved);
  const files = savedFiles(ports.layout, asSaved(state, record, saved), snapshotTag(snapshot.name));
  const base = baseImagePath(ports, record.image.digest);
  const result = await ports.hypervisor.freezeVm(permit, {
    ...files,
    // An incomplete snapshot stands for the present, at which a suspended node has saved its disks already.
    savedAs: snapshot.complete ? files.tag : (record.suspended?.tag ?? files.tag),
    sizesBytes: node.disks.map(({ sizeBytes }) => sizeBytes),
    base,
    signal,
  });
  const images = await orDiskFull(context, files.directory, result);
  if (!images.ok) return images;
  const links = [
    [base, baseImageName(record.image.digest)],
    ...node.disks.map(({ file }, index) => [images.value.layers[index], file]),
    [images.value.firmwareVars, node.firmwareVars],
    [labPaths.savedMemory(files.directory, files.tag), node.memory?.file],
  ];
  for (const [source, name] of links) {
    if (typeof source !== 'string' || typeof name !== 'string') continue;
    const linked = await ports.frozen.link(source, `${freezing.directory}/${name}`);
    if (!linked.ok) return linked;
  }
  const written = await writeSmallFiles(context, { record, node }, freezing.directory);
  return written.ok ? ok({}) : written;
};

/** Writes the login key that the memory accepts, and the user data, of which the seed holds the lab's only copy. */
async function writeSmallFiles(
  { ports: { frozen, layout } }: NodeContext,
  { record, node }: { readonly record: NodeRecord; readonly node: FrozenNode },
  directory: string,
): Promise<Result<void>> {
  if (node.memory !== null) {
    const key = await frozen.read(layout.absolute(labPaths.loginKey));
    const written = key.ok ? await frozen.write(`${directory}/${node.memory.loginKey}`, key.value) : key;
    if (!written.ok) return written;
  }
  if (node.userData === null) return ok(undefined);
  const path = layout.absolute(labPaths.seed(record.folder));
  const seed = await frozen.read(path);
  if (!seed.ok) return seed;
  const userData = userDataOfSeed(seed.value);
  if (userData === null) return fail(failure('foreign_file', { path, kind: 'seed without user data' }));
  return frozen.write(`${directory}/${node.userData}`, userData);
}

/** Leaves the new node as `suspend` would, so that every command treats it as a suspended node. */
const attachMemory: Effect<'attach_memory'> = async (context, permit) => {
  const { ports } = context;
  const record = getNodeRecord(context);
  const memory = record.origin?.memory;
  if (!memory) throw new Error(`${context.name} has no memory to attach`);
  const saved = await saveNode(context, permit, { tag: suspendTag, contents: 'disks' });
  if (!saved.ok) return saved;
  const file = ports.layout.absolute(labPaths.savedMemory(record.folder, suspendTag));
  const linked = await ports.frozen.link(frozenPath(ports, memory.file), file);
  if (!linked.ok) return linked;
  const suspend = (instance: NodeRecord): NodeRecord => ({
    ...withSuspension(instance, { tag: suspendTag, memory: memory.saved }),
    vm: withOutputs(instance.vm, { suspendData: true }),
  });
  return ok({ change: updateInstance(permit, suspend) });
};

export const copyEffects = { freeze_node: freezeNode, attach_memory: attachMemory };
