// Steps that reformat and restore data disks and delete their snapshots, and the disk checks that other steps share.
// Stored keys and step kinds call a reformat a `reset`.
import { describeFailures } from '../../core/errors/catalog.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import {
  type DiskFinding,
  type DiskObservations,
  parseReformatResult,
  type ReformatOutcome,
  type SetupResult,
} from '../../core/guest/results.ts';
import { isWarningOf } from '../../core/guest/warnings.ts';
import { findBackingChainProblem, type ImageInfo, findDataChainProblem } from '../../core/image/facts.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { diskSerial } from '../../core/spec/devices.ts';
import {
  reformatSnapshotOutput,
  diskPath,
  clearedReformatOutputs,
  reformatBlocker,
  describeShrinkage,
  reformatSnapshots,
  withoutSnapshot,
} from '../../core/spec/disks.ts';
import type { DiskSpec } from '../../core/spec/spec.ts';
import { type NodeRecord, recordEvent } from '../../core/state/model.ts';
import { updateNode } from '../../core/state/nodes.ts';
import { labPaths, labDirectories } from '../../core/state/paths.ts';
import type { Running } from '../../core/state/permits.ts';
import type { Resource, DataDisk } from '../../core/state/resources.ts';
import { inspectDataDisk } from '../inspect/disks.ts';
import { type Effect, type NodeContext, getNodeRecord, vmTarget } from '../runtime/context.ts';
import type { StepUpdate } from '../runtime/step-runner.ts';
import { runInGuest } from './guest-session.ts';

/** Allows for a second file system check, and for mkfs on a disk of any size. */
const reformatTimeoutMs = 240_000;

/**
 * Snapshots a corrupt disk, then has the guest confirm the corruption and create a new file system. Most failures
 * become warnings, because the guest is usable without the disk.
 */
const reformatDataDisk: Effect<'reset_data_disk'> = async (context, permit, record) => {
  const { hypervisor, layout } = context.ports;
  const node = getNodeRecord(context);
  const disk = node.spec.disks.find(({ id }) => id === permit.disk);
  if (disk === undefined) throw new Error(`no disk ${permit.disk} in the spec of ${context.name}`);
  const file = layout.absolute(labPaths.dataDisk(permit.diskUuid));
  const image = { file, target: vmTarget(layout, node) };
  const outputs: Resource['outputs'] = node.disks.find(({ diskUuid }) => diskUuid === permit.diskUuid)?.outputs ?? {};
  const saved = await hypervisor.takeSnapshot(permit, { ...image, snapshot: permit.snapshot });
  if (!saved.ok) return skipReformat(toWarning(saved.failures));
  // Commit the snapshot name before formatting, because the snapshot may become the only copy of the data.
  const snapshots = reformatSnapshots(outputs);
  const attempt = { ...markAttempt(outputs), resetProof: permit.proof, reformatBlocker: null };
  const recorded = await record({
    outputs: { ...attempt, ...reformatSnapshotOutput([...snapshots, permit.snapshot]) },
  });
  if (!recorded.ok) return recorded;
  const ran = await reformatInGuest(context, permit, disk);
  if (!ran.ok) return ran;
  const result = ran.value;
  if (result.kind === 'reset')
    return ok({ outputs: { damage: null, ...clearedReformatOutputs }, change: reformatEvent(context, permit) });
  if (result.kind === 'begun') return ok({ outputs: { reset: 'failed', resetWhy: result.why } });
  if (result.kind === 'unknown') return skipReformat(ok(result.why));
  // The guest wrote nothing, so the snapshot is not needed and should not count toward the disk's limit.
  await hypervisor.deleteSnapshot(permit, image);
  const { reset = null, resetProof = null, resetWhy = null } = outputs;
  return ok({
    outputs: { reformatBlocker: result.why, reset, resetProof, resetWhy, ...reformatSnapshotOutput(snapshots) },
  });
};

/** An interrupted reformat is retried once. Each attempt takes a snapshot, because the data may have changed. */
function markAttempt({ reset }: Resource['outputs']): Resource['outputs'] {
  return reset === 'begun' ? { reset: 'failed', resetWhy: 'it was interrupted twice' } : { reset: 'begun' };
}

/** After `unknown`, the next disk check reveals whether anything was written. */
type ReformatResult = ReformatOutcome | { readonly kind: 'unknown'; readonly why: string };

async function reformatInGuest(
  context: NodeContext,
  { proof }: ActionOf<'reset_data_disk'>,
  disk: DiskSpec,
): Promise<Result<ReformatResult>> {
  const serial = diskSerial(disk.id, context.ports.identifiers.sha256);
  const output = await runInGuest(context, 'reset-disk', {
    arguments: [serial, disk.fs, proof, disk.path],
    timeoutMs: reformatTimeoutMs,
  });
  if (output.ok)
    return ok(
      parseReformatResult(output.value) ?? { kind: 'unknown', why: 'the output of the guest could not be parsed' },
    );
  const warning = toWarning(output.failures);
  if (!warning.ok) return warning;
  const reasons = new Set(output.failures.map(({ reason }) => reason));
  // A timeout counts as a failed attempt. Otherwise a hanging program would delay every `up`.
  const kind = reasons.has('guest_script_late') ? 'begun' : reasons.has('guest_script_refused') ? 'kept' : 'unknown';
  return ok({ kind, why: warning.value });
}

/** Converts failures to warning text, unless one of them must abort the step. */
function toWarning(failures: readonly Failure[]): Result<string> {
  const fatal = failures.filter(({ reason }) => reason === 'interrupted' || reason === 'guest_identity');
  return fatal.length > 0 ? fail(...fatal) : ok(describeFailures(failures));
}

function skipReformat(warning: Result<string>): Result<StepUpdate> {
  return warning.ok ? ok({ outputs: { reformatBlocker: warning.value } }) : warning;
}

function reformatEvent(
  context: NodeContext,
  { node, disk, snapshot }: ActionOf<'reset_data_disk'>,
): NonNullable<StepUpdate['change']> {
  const at = context.ports.clock.now();
  const text = `data disk (${disk}) was damaged and was reformatted. Its previous contents are in the snapshot ${snapshot}`;
  return (state) => {
    const operationId = state.operation?.id ?? null;
    const key = `${operationId ?? ''}/${node}/disk.reset/${disk}`;
    return recordEvent(state, { key, at, kind: 'disk.reset', node, operationId, text });
  };
}

/**
 * Snapshots the disk's current contents, then restores the requested snapshot. The `restoring` output is set
 * throughout. It prevents the node from starting, and prevents a retry from saving a half-restored disk.
 */
const restoreDataDisk: Effect<'restore_data_disk'> = async (context, permit, record) => {
  const { hypervisor, layout } = context.ports;
  const file = layout.absolute(labPaths.dataDisk(permit.diskUuid));
  const recorded = await record({ outputs: { restoring: permit.snapshot, restoringBefore: permit.before } });
  if (!recorded.ok) return recorded;
  const saved = await snapshotCurrentContents(context, permit, file);
  if (!saved.ok) return saved;
  const restored = await hypervisor.restoreSnapshot(permit, file);
  if (!restored.ok) return restored;
  const { virtualSizeBytes, snapshotBytes } = restored.value;
  const cleared = {
    restoring: null,
    restoringBefore: null,
    damage: null,
    reformatBlocker: null,
    ...reformatSnapshotOutput([]),
    ...clearedReformatOutputs,
  };
  // A smaller snapshot has a file system that must grow. Otherwise leave `growthDue` alone, as it may already be set.
  const growth = snapshotBytes < virtualSizeBytes ? { growthDue: true } : {};
  // `restored` is permanent: restored data is never reformatted, even after its snapshots are deleted.
  return ok({
    outputs: { ...cleared, restored: true, virtualSizeBytes, ...growth },
    change: updateNode(context.name, clearDiskWarnings(diskPath(getNodeRecord(context).spec, permit.disk))),
  });
};

async function snapshotCurrentContents(
  context: NodeContext,
  permit: Running<ActionOf<'restore_data_disk'>>,
  file: string,
): Promise<Result<void>> {
  const { hypervisor, layout } = context.ports;
  const path = diskPath(getNodeRecord(context).spec, permit.disk);
  const disk = { node: context.name, path, file: labPaths.dataDisk(permit.diskUuid) };
  const image = await inspectDataDisk(context.ports, disk);
  if (!image.ok) return image;
  // An earlier attempt may have taken the snapshot. The node cannot have run since then.
  if (image.value.snapshots.some(({ name }) => name === permit.before)) return ok(undefined);
  const target = vmTarget(layout, getNodeRecord(context));
  return hypervisor.takeSnapshot(permit, { file, target, snapshot: permit.before });
}

/** The guest's warnings about the disk do not apply to the restored contents. */
export function clearDiskWarnings(path: string): (record: NodeRecord) => NodeRecord {
  return ({ guest, ...record }) => ({
    ...record,
    guest: guest && { ...guest, warnings: guest.warnings.filter((text) => !isWarningOf(text, 'disks', path)) },
  });
}

const deleteSnapshot: Effect<'delete_snapshot'> = async (context, permit) => {
  const { hypervisor, layout } = context.ports;
  const file = layout.absolute(labPaths.dataDisk(permit.diskUuid));
  const deleted = await hypervisor.deleteSnapshot(permit, { file, target: vmTarget(layout, getNodeRecord(context)) });
  if (!deleted.ok) return deleted;
  // Stop suggesting the deleted snapshot for a restore.
  const forget = (node: NodeRecord): NodeRecord => ({
    ...node,
    disks: node.disks.map((resource) =>
      resource.diskUuid === permit.diskUuid
        ? { ...resource, outputs: withoutSnapshot(resource.outputs, permit.snapshot) }
        : resource,
    ),
  });
  return ok({ change: updateNode(context.name, forget) });
};

export const diskEffects = {
  reset_data_disk: reformatDataDisk,
  restore_data_disk: restoreDataDisk,
  delete_snapshot: deleteSnapshot,
};

type InspectionContext = Pick<NodeContext, 'name' | 'ports'>;

/**
 * Checks a node's disks before each start, because QEMU opens any file that an image refers to. Returns all problems.
 */
export async function inspectDisks(context: InspectionContext, record: NodeRecord): Promise<Result<void>> {
  const checks = [
    inspectRootDisk(context, record),
    ...record.disks.map((resource) => checkDataDisk(context, record, resource)),
  ];
  const failures = (await Promise.all(checks)).flatMap((result) => (result.ok ? [] : result.failures));
  return failures.length === 0 ? ok(undefined) : fail(...failures);
}

/** Fails with `image_chain_broken` if the root disk is corrupt or refers to any file other than its base image or layer. */
export async function inspectRootDisk(
  { name: node, ports }: InspectionContext,
  { folder, image, origin }: Pick<NodeRecord, 'folder' | 'image' | 'origin'>,
): Promise<Result<void>> {
  const info = await ports.hypervisor.inspectImage(ports.layout.absolute(labPaths.rootDisk(folder)));
  if (!info.ok) return info;
  const base = origin?.rootLayer ?? image?.path ?? null;
  const problem = info.value.corrupt ? 'is marked corrupt' : findBackingChainProblem(info.value, base);
  return problem === null ? ok(undefined) : fail(failure('image_chain_broken', { node, problem, remedy: null }));
}

/** A data disk must not be corrupt or refer to a foreign file. Disks never shrink, so a smaller image means a replaced file. */
async function checkDataDisk(
  { name: node, ports }: InspectionContext,
  { spec }: NodeRecord,
  { disk, file, outputs }: Resource,
): Promise<Result<void>> {
  if (disk === null || file === null) return ok(undefined);
  const path = diskPath(spec, disk);
  const info = await inspectDataDisk(ports, { node, path, file });
  if (!info.ok) return info;
  const { corrupt, virtualSizeBytes } = info.value;
  const shrunk = describeShrinkage(virtualSizeBytes, outputs.virtualSizeBytes);
  const problem = corrupt ? 'is marked corrupt' : shrunk === null ? null : `is a different image: it ${shrunk}`;
  if (problem === null) return ok(undefined);
  return fail(failure('data_disk_broken', { node, path, file: ports.layout.absolute(file), problem }));
}

/**
 * Maps the serial numbers reported by guest setup to data disks, and decides which corrupt disks may be reformatted.
 */
export async function evaluateGuestDisks(
  context: NodeContext,
  output: Pick<SetupResult, 'damaged' | 'remedies' | 'mounted'>,
): Promise<DiskObservations> {
  const { hypervisor, identifiers, layout } = context.ports;
  const { spec, disks } = getNodeRecord(context);
  const findBySerial = (serial: string): DataDisk | undefined => {
    const disk = spec.disks.find(({ id }) => diskSerial(id, identifiers.sha256) === serial);
    return disks.find((each) => each.disk === disk?.id);
  };
  const findings = output.damaged.map(async ({ serial, proof }): Promise<readonly DiskFinding[]> => {
    const resource = findBySerial(serial);
    if (resource === undefined) return [];
    const image = await hypervisor.inspectImage(layout.absolute(resource.file));
    const problem = image.ok
      ? findReformatBlocker(context, resource, proof, image.value)
      : 'its image on the host cannot be read';
    return [{ disk: resource.disk, proof: problem === null ? proof : null, problem }];
  });
  const mounted = output.mounted.flatMap((serial) => findBySerial(serial)?.disk ?? []);
  const remedies = new Map(spec.disks.map(({ id }) => [id, output.remedies?.get(diskSerial(id, identifiers.sha256))]));
  return { findings: (await Promise.all(findings)).flat(), remedies, mounted };
}

function findReformatBlocker(
  { ports }: NodeContext,
  resource: Resource,
  proof: string,
  info: ImageInfo,
): string | null {
  const problem = findDataChainProblem(info, ports.layout.absolute(labDirectories.bases));
  return problem === null ? reformatBlocker(resource, proof, info.snapshots) : `its image on the host ${problem}`;
}
