// Preflight checks of free space, node files and retained disks.
import { failure, type Failure } from '../../core/errors/result.ts';
import type { ImageInfo } from '../../core/image/facts.ts';
import type { DiskRef } from '../../core/plan/actions.ts';
import { matchRetainedDisks, whenDeletable } from '../../core/plan/disks.ts';
import type { RetainedDiskProblem } from '../../core/plan/conflicts.ts';
import { describeShrinkage } from '../../core/spec/disks.ts';
import type { DiskSpec, NodeSpec } from '../../core/spec/spec.ts';
import {
  separateDiskHint,
  retainedDiskProblem,
  unfinishedRestores,
  reattachableDisks,
} from '../../core/state/disks.ts';
import type { NodeRecord, RetainedDisk, LabState } from '../../core/state/model.ts';
import { requestedSpec, observedSpec } from '../../core/state/resize.ts';
import { allDisks } from '../../core/state/resources.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { type FilePorts, inspectDataDisk, isDiskTruncated, isOpenedByVm, findLostFiles } from '../inspect/disks.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { inspectDisks } from '../steps/disks.ts';
import type { Check, DiskToReattach, PreflightRequest } from './findings.ts';

const GiB = 2 ** 30;
/** An upper bound for a new node's seed and qcow2 headers, measured at under 2 MiB. Growing a disk takes less. */
const newNodeBytes = 4 * 2 ** 20;

/** Requires the space that is written immediately, plus 1 GiB. Disks are sparse, so their full size only warns. */
export const checkSpace: Check = {
  name: 'disk space',
  needs: 'space for new files, plus 1GiB',
  inPlan: true,
  run: async (ports, needs): Promise<readonly Failure[]> => {
    const growth = needs.resizes.map(growthBytes).filter((bytes) => bytes > 0);
    const nodeCount = needs.creates.length + growth.length;
    if (nodeCount === 0) return [];
    const space = await ports.resources.diskSpace(ports.layout.home);
    if (!space.ok) return space.failures;
    const { freeBytes, mountPoint } = space.value;
    const neededBytes = nodeCount * newNodeBytes + GiB;
    if (freeBytes < neededBytes) return [failure('disk_space_short', { mountPoint, freeBytes, neededBytes })];
    if (sum(needs.creates.map(diskBytes)) + sum(growth) > freeBytes) {
      ports.events.emit({ kind: 'warning', node: null, warning: warning('disk_space_overcommitted', { mountPoint }) });
    }
    return [];
  },
};

function growthBytes(record: NodeRecord): number {
  return diskBytes(requestedSpec(record)) - diskBytes(observedSpec(record));
}

function diskBytes(spec: NodeSpec): number {
  return sum([spec.rootDiskBytes, ...spec.disks.map((disk) => disk.sizeBytes)]);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, bytes) => total + bytes, 0);
}

export const checkFiles: Check = {
  name: 'node files',
  needs: 'intact files and disks for every existing node',
  inPlan: true,
  run: async (ports, needs) => {
    // A node that restarts for a resize is in two lists.
    const records = new Set([...needs.starts, ...needs.restarts, ...needs.resizes]);
    const checked = await Promise.all([...records].map((record) => checkNodeFiles(ports, record)));
    // A replacement would inherit a partly restored persistent disk.
    const replaced = needs.replaces.flatMap(({ current }) => unfinishedRestores(current).map((each) => each.failure));
    return [...checked.flat(), ...replaced];
  },
};

/** Returns the file problems that prevent a start: missing files, truncated disks and unfinished restores. */
export async function checkNodeFiles(ports: FilePorts, record: NodeRecord): Promise<readonly Failure[]> {
  const { checkFailures, missing, truncated, remedy } = await findLostFiles(ports, record, isOpenedByVm);
  if (checkFailures.length > 0) return checkFailures;
  const { name: node } = record;
  return [
    ...unfinishedRestores(record).map((each) => each.failure),
    ...missing.map(({ file }) => failure('node_file_missing', { node, file, remedy })),
    ...truncated.map(({ path, file }) => failure('disk_cut_off', { node, path, file, remedy })),
  ];
}

/** Runs the disk checks of a start in advance, so that a VM that could not start again is not stopped. */
export const checkDisks: Check = {
  name: 'disks',
  needs: 'usable disks for every node that will restart',
  inPlan: false,
  run: async (ports, { restarts }) =>
    (await Promise.all(restarts.map((record) => checkNodeDisks(ports, record)))).flat(),
};

async function checkNodeDisks(ports: EnginePorts, record: NodeRecord): Promise<readonly Failure[]> {
  // A partly created instance lacks some disks. It is checked when it starts.
  if (allDisks(record).some(({ state }) => state !== 'complete')) return [];
  const inspected = await inspectDisks({ name: record.name, ports }, record);
  // Other checks report missing files and tools.
  const isDiskFailure = ({ reason }: Failure) => reason === 'data_disk_broken' || reason === 'image_chain_broken';
  return inspected.ok ? [] : inspected.failures.filter(isDiskFailure);
}

export const checkRetainedFiles: Check = {
  name: 'retained files',
  needs: 'the complete file of every retained disk',
  inPlan: true,
  run: async (ports, needs) =>
    (await Promise.all(needs.disksToReattach.map((retained) => checkRetainedFile(ports, needs, retained)))).flat(),
};

/** A retained disk is attached unchanged, so it must be intact and match the manifest. */
export const checkRetainedDisks: Check = {
  name: 'retained disks',
  needs: 'retained disks that are intact and match the manifest',
  inPlan: false,
  run: async (ports, needs) =>
    (await Promise.all(needs.disksToReattach.map((retained) => checkRetainedDisk(ports, needs, retained)))).flat(),
};

async function checkRetainedDisk(
  ports: EnginePorts,
  needs: PreflightRequest,
  retained: DiskToReattach,
): Promise<readonly Failure[]> {
  const { disk, deletable } = retained;
  const { node, path } = disk;
  // `checkRetainedFiles` reports a lost file.
  if ((await checkRetainedFile(ports, needs, retained)).length > 0) return [];
  const info = await inspectDataDisk(ports, disk);
  // The host check reports a missing tool.
  if (!info.ok) return info.failures.filter(({ reason }) => reason !== 'tool_missing');
  const resource = currentOwner(needs, disk)?.disks.find(({ diskUuid }) => diskUuid === disk.diskUuid);
  // The disk may have grown since the node was created, so use its last recorded size.
  const recordedBytes = resource === undefined ? disk.virtualSizeBytes : resource.outputs.virtualSizeBytes;
  const problem = await findIncompatibility(ports, retained, info.value, recordedBytes);
  return problem === null ? [] : [failure('retained_incompatible', { node, path, ...problem, deletable })];
}

function currentOwner({ replaces }: PreflightRequest, { diskUuid }: RetainedDisk): NodeRecord | null {
  return replaces.find(({ current }) => current.disks.some((disk) => disk.diskUuid === diskUuid))?.current ?? null;
}

async function checkRetainedFile(
  ports: FilePorts,
  needs: PreflightRequest,
  retained: DiskToReattach,
): Promise<readonly Failure[]> {
  const file = ports.layout.absolute(retained.disk.file);
  const missing = await ports.nodeFiles.missing([file]);
  if (!missing.ok) return missing.failures;
  if (missing.value.length > 0) return [lostDiskFailure(retained, file, 'missing')];
  const owner = currentOwner(needs, retained.disk);
  return (await isDiskTruncated(ports, file, owner)) ? [lostDiskFailure(retained, file, 'cut_off')] : [];
}

/** The remedy depends on whether the disk is still attached to a node or can be deleted by itself. */
function lostDiskFailure({ disk, deletable }: DiskToReattach, file: string, problem: 'missing' | 'cut_off'): Failure {
  const { node, path } = disk;
  if (deletable !== 'after_its_node') return failure('kept_disk_lost', { node, path, file, problem, deletable });
  return problem === 'cut_off'
    ? failure('disk_cut_off', { node, path, file, remedy: null })
    : failure('node_file_missing', { node, file, remedy: 'destroy' });
}

async function findIncompatibility(
  ports: EnginePorts,
  { disk, wanted }: DiskToReattach,
  { virtualSizeBytes, corrupt }: ImageInfo,
  recordedBytes: unknown,
): Promise<RetainedDiskProblem | null> {
  if (corrupt) return { problem: 'is marked corrupt', remedy: separateDiskHint(wanted) };
  const shrunk = describeShrinkage(virtualSizeBytes, recordedBytes);
  if (shrunk !== null) {
    const problem = `was replaced by a different image: ${ports.layout.absolute(disk.file)} ${shrunk}`;
    return { problem, remedy: `restore the original file to keep the data, or ${separateDiskHint(wanted)}` };
  }
  return retainedDiskProblem({ ...disk, virtualSizeBytes, fs: await detectFileSystem(ports, disk) }, wanted);
}

/** Returns `auto` if the type is unknown. The guest then mounts the existing file system and formats nothing. */
async function detectFileSystem(
  { hypervisor, layout }: EnginePorts,
  { fs, file }: RetainedDisk,
): Promise<DiskSpec['fs']> {
  if (fs !== 'auto') return fs;
  const found = await hypervisor.fileSystem(layout.absolute(file));
  return found.ok ? (found.value ?? 'auto') : 'auto';
}

/** Returns the retained disks that a node created from this spec would attach. */
export function disksToReattach(
  spec: NodeSpec,
  state: LabState | null,
  givenUp: readonly DiskRef[],
): readonly DiskToReattach[] {
  if (state === null) return [];
  return matchDisksToReattach(state, spec.disks, reattachableDisks(state, spec, givenUp));
}

export function matchDisksToReattach(
  state: LabState,
  disks: readonly DiskSpec[],
  candidates: readonly RetainedDisk[],
): readonly DiskToReattach[] {
  return matchRetainedDisks(disks, candidates).map(({ disk, wanted }) => ({
    disk,
    wanted,
    deletable: whenDeletable(state, disk),
  }));
}
