// The commands that change a data disk: `disk restore`, `disk delete-snapshot` and `disk delete`.
import type { Instant, NodeName, Uuid } from '../../core/base/primitives.ts';
import { displaySize } from '../../core/base/text.ts';
import { commandLine, confirmedCommandLine } from '../../core/commands/lines.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Reason, type Result } from '../../core/errors/result.ts';
import type { ImageInfo, ImageSnapshot } from '../../core/image/facts.ts';
import { diskId } from '../../core/manifest/device-readers.ts';
import type { Action, Authorized } from '../../core/plan/actions.ts';
import {
  type AuthorizedDisk,
  authorizeDisk,
  authorizeRetainedDisk,
  diskAction,
  type DiskCommand,
  findDataDisk,
} from '../../core/plan/authorize-disk.ts';
import { requireUnusedDiskSnapshot } from '../../core/plan/authorize-snapshot.ts';
import type { ManifestProtection } from '../../core/plan/authorize-state.ts';
import { diskTitle, formatLastWritten } from '../../core/plan/describe.ts';
import { labCleanupActions } from '../../core/plan/steps.ts';
import { unknownVmFailure } from '../../core/recovery/evidence.ts';
import type { DiskCommandName } from '../../core/report/history.ts';
import type { NodeReport, OperationReport } from '../../core/report/reports.ts';
import { countDiskSnapshots, maxSnapshots, snapshotName } from '../../core/spec/disks.ts';
import {
  isPersistentDisk,
  type LabState,
  type NodeRecord,
  type Operation,
  type RetainedDisk,
} from '../../core/state/model.ts';
import { createSteps } from '../../core/state/operations.ts';
import { labPaths } from '../../core/state/paths.ts';
import { allInstances } from '../../core/state/queries.ts';
import { snapshotTag } from '../../core/state/saved-vm.ts';
import { snapshotsNeedingDisk } from '../../core/state/snapshots.ts';
import { inspectDataDisk, isDiskTruncated, readModificationTimes } from '../../engine/inspect/disks.ts';
import { observeNodes, requireVms } from '../../engine/inspect/vms.ts';
import { fingerprintChange } from '../../engine/runtime/confirmation.ts';
import type { NodeRun } from '../../engine/runtime/effects.ts';
import { type LockRequest, withLock } from '../../engine/runtime/lock.ts';
import {
  type Mutation,
  type Preview,
  previewInLab,
  recoverInterrupted,
  requireState,
  runMutation,
} from '../../engine/runtime/mutation.ts';
import { executeOperation, type OperationOutcome } from '../../engine/runtime/operation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import { announceFailures, nodeReport, operationReport } from '../../engine/runtime/report.ts';
import type { StateSession } from '../../engine/runtime/state-session.ts';
import { inspectRootDisk } from '../../engine/steps/disks.ts';
import type { LabRequest } from '../specs.ts';

export type DiskRequest = LabRequest<'disk restore'> & ManifestProtection;
type DeleteRequest = Omit<DiskRequest, 'snapshot'>;

/** Prompts, then reverts a disk to a snapshot. Keeps its size, and saves its contents in a new snapshot first. */
export function restoreDisk(ports: EnginePorts, request: DiskRequest): Promise<Result<OperationReport>> {
  return runDiskChange(ports, snapshotChange(ports, 'disk restore', request));
}

/** Prompts, then deletes a snapshot. The current contents of the disk do not change. */
export function deleteDiskSnapshot(ports: EnginePorts, request: DiskRequest): Promise<Result<OperationReport>> {
  return runDiskChange(ports, snapshotChange(ports, 'disk delete-snapshot', request));
}

/** Prompts, then deletes the retained disk that `disk export --retained` would read. Its file may already be gone. */
export function deleteRetainedDisk(ports: EnginePorts, request: DeleteRequest): Promise<Result<OperationReport>> {
  return runDiskChange(ports, deletionChange(ports, request));
}

export function previewDiskRestore(ports: EnginePorts, request: DiskRequest): Promise<Result<Preview>> {
  return previewDiskChange(ports, snapshotChange(ports, 'disk restore', request));
}

export function previewDiskSnapshotDeletion(ports: EnginePorts, request: DiskRequest): Promise<Result<Preview>> {
  return previewDiskChange(ports, snapshotChange(ports, 'disk delete-snapshot', request));
}

export function previewDiskDeletion(ports: EnginePorts, request: DeleteRequest): Promise<Result<Preview>> {
  return previewDiskChange(ports, deletionChange(ports, request));
}

function deletionChange(ports: EnginePorts, request: DeleteRequest): DiskChange {
  const { node, path, yes, signal } = request;
  return {
    command: 'disk delete',
    node,
    args: [path],
    yes,
    signal,
    reportedAction: 'disk_deleted',
    review: (state) => reviewDeletion(ports, state, request),
    // Match by path: the disk may already be gone from the state, and the next disk with that path must survive.
    isSameChange: (_state, action) => action.node === node && 'disk' in action && action.disk === diskId(path),
    alreadyDoneReason: null,
  };
}

/** The command-specific behavior that `runDiskChange` needs. */
export interface DiskChange {
  readonly command: DiskCommandName;
  readonly node: string;
  /** The arguments that follow the node name on the command line. */
  readonly args: readonly string[];
  readonly yes: boolean;
  readonly signal: AbortSignal;
  readonly reportedAction: NodeReport['action'];
  /** Checks the preconditions and builds the actions. Read-only. */
  readonly review: (state: LabState) => Promise<Result<ReviewedChange>>;
  /** True if an action of an interrupted run of this command made the same change. */
  readonly isSameChange: (state: LabState, action: Action) => boolean;
  /** The failure that a repeat of the completed change gives. Null if recovery can detect completion by itself. */
  readonly alreadyDoneReason: Reason | null;
}

export interface ReviewedChange {
  readonly node: NodeName;
  readonly actions: readonly Authorized<Action>[];
  /** Identifies the disk and snapshot. A confirmation holds only while these are unchanged. */
  readonly details: unknown;
  /** Builds the lines of the confirmation prompt. */
  readonly describe: () => Promise<readonly string[]>;
}

export async function runDiskChange(ports: EnginePorts, change: DiskChange): Promise<Result<OperationReport>> {
  const state = await requireState(ports, change.command);
  if (!state.ok) return state;
  const labState = state.value;

  // An interrupted operation may already have made this change, so recover it before the review.
  const { operation } = labState;
  if (operation !== null && isOwnerGone(ports, labState)) return recoverAndRun(ports, change, operation);
  return runMutation(ports, labState, diskMutation(ports, change));
}

export function previewDiskChange(ports: EnginePorts, change: DiskChange): Promise<Result<Preview>> {
  return previewInLab(ports, diskMutation(ports, { ...change, yes: false }));
}

function diskMutation(ports: EnginePorts, change: DiskChange): Mutation<ReviewedChange, ReviewedChange> {
  const { command, node, args } = change;
  const request = { operands: [node, ...args] };
  return {
    command,
    lock: lockRequest(change),
    review: change.review,
    prepare: (reviewed) => Promise.resolve(ok(reviewed)),
    prompt: change.yes
      ? null
      : {
          question: async ({ describe }) => ({
            command,
            lines: await describe(),
            expected: node,
            nonInteractiveCommand: confirmedCommandLine(command, request),
          }),
          fingerprint: (reviewed) =>
            fingerprintChange(
              ports,
              [{ node: reviewed.node, details: reviewed.details }],
              commandLine(command, request),
            ),
        },
    execute: (reviewed, session) => execute(ports, session, { ...change, ...reviewed }),
  };
}

function isOwnerGone({ processes }: Pick<EnginePorts, 'processes'>, { fence }: LabState): boolean {
  return fence.owner === null || processes.checkLiveness(fence.owner.identity) === 'gone';
}

/**
 * Disk commands recover before they prompt because they are not idempotent: if the interrupted operation was the same
 * change, repeating it could delete the next disk with that path.
 */
async function recoverAndRun(
  ports: EnginePorts,
  change: DiskChange,
  interrupted: Operation,
): Promise<Result<OperationReport>> {
  const recovered = await withLock<LabState>(ports, lockRequest(change), async (session) => {
    const result = await recoverInterrupted(ports, session, change.command);
    return result.ok ? ok(session.state) : markNothingChanged(result);
  });
  if (!recovered.ok) return recovered;
  const state = recovered.value;
  const last = await ports.store.lastClosed();
  const isSameChange =
    last?.id === interrupted.id &&
    last.command === change.command &&
    last.steps.every(({ action }) => change.isSameChange(state, action));
  if (!isSameChange) return runDiskChange(ports, change);
  const completed: Operation = {
    ...last,
    status: 'complete',
    steps: last.steps.map((step) => ({ ...step, state: 'complete' })),
  };
  const alreadyDone = ok(diskReport(state, change, { operation: completed, runs: new Map() }));
  // This was the last operation, so nothing has changed the disk since.
  if (last.steps.every(({ state }) => state === 'complete')) return alreadyDone;
  const retried = await runDiskChange(ports, change);
  return !retried.ok && retried.failures.every(({ reason }) => reason === change.alreadyDoneReason)
    ? alreadyDone
    : retried;
}

function lockRequest({ command, node, signal }: DiskChange): LockRequest {
  return { command: `${command} ${node}`, signal, whenFull: freesSpace[command] ? 'delete_old_versions' : 'fail' };
}

/** Commands that free space must work on a full file system. */
const freesSpace = {
  'disk restore': false,
  'disk import': false,
  'disk delete-snapshot': true,
  'disk delete': true,
} as const satisfies { readonly [C in DiskCommandName]: boolean };

async function execute(
  ports: EnginePorts,
  session: StateSession,
  change: DiskChange & ReviewedChange,
): Promise<Result<OperationReport>> {
  const { command, signal, node: name, actions } = change;
  const steps = createSteps(actions);
  const onEnd = (run: NodeRun): void => {
    announceFailures(ports, name, run.failures);
  };
  const phases = [{ tasks: [{ node: name, steps, onEnd }] }];
  const result = await executeOperation(ports, session, { header: { command, scope: [name] }, phases }, { signal });
  return result.ok ? ok(diskReport(session.state, change, result.value)) : result;
}

function diskReport(state: LabState, { node, reportedAction }: DiskChange, result: OperationOutcome): OperationReport {
  // A retained disk can outlast its node's entry in the state.
  const record = Object.values(state.nodes).find(({ name }) => name === node);
  const run = record === undefined ? null : (result.runs.get(record.name) ?? null);
  const nodes =
    record === undefined
      ? []
      : [nodeReport(record, { outcome: null, before: null, action: reportedAction, state, run })];
  return { ...operationReport(state, result, nodes), retained: [] };
}

async function reviewDeletion(
  ports: EnginePorts,
  state: LabState,
  request: DeleteRequest,
): Promise<Result<ReviewedChange>> {
  const authorized = authorizeRetainedDisk(state, request);
  if (!authorized.ok) return authorized;
  const { disk, grant } = authorized.value;
  const { node, path, diskUuid } = disk;
  const idle = await requireDiskIdle(ports, state, {
    record: { name: node },
    spec: { path },
    diskUuid,
    doing: 'delete it',
  });
  if (!idle.ok) return idle;
  const actions = labCleanupActions(grant, { retained: [disk], uuid: diskUuid });
  const unusable = snapshotsNeedingDisk(state, disk);
  return ok({ node, actions, details: { disk, unusable }, describe: () => describeDeletion(ports, disk, unusable) });
}

async function describeDeletion(
  ports: EnginePorts,
  disk: RetainedDisk,
  unusableSnapshots: readonly string[],
): Promise<readonly string[]> {
  const { node, path, virtualSizeBytes, file, retainedAt } = disk;
  const modificationTimes = await readModificationTimes(ports, [file]);
  const image = file in modificationTimes ? await ports.hypervisor.inspectImage(ports.layout.absolute(file)) : null;
  const count = image?.ok === true ? image.value.snapshots.length : 0;
  const snapshots = count === 0 ? '' : `, and ${count === 1 ? 'the snapshot' : `${count} snapshots`} on it`;
  return [
    `${diskTitle({ path, persistent: disk.detachedFrom === undefined })} of ${node}, ${displaySize(virtualSizeBytes)}, retained ${formatTime(retainedAt)}`,
    `  deletes  ${file}, ${formatLastWritten(file, modificationTimes)}${snapshots}`,
    ...unusableSnapshots.map((snapshot) => `  makes    snapshot ${snapshot} unusable for ${node}`),
    '  keeps    every node and every other disk',
  ];
}

const snapshotActions = { 'disk restore': 'restored', 'disk delete-snapshot': 'snapshot_deleted' } as const satisfies {
  readonly [C in DiskCommand]: NodeReport['action'];
};

function snapshotChange(ports: EnginePorts, command: DiskCommand, request: DiskRequest): DiskChange {
  const { node, path, snapshot, yes, signal } = request;
  // Read once, so that the backup snapshot gets the name shown in the prompt.
  const at = ports.clock.now();
  return {
    command,
    node,
    args: [path, snapshot],
    yes,
    signal,
    reportedAction: snapshotActions[command],
    review: async (state) => {
      const reviewed = await reviewSnapshotChange(ports, state, { command, request, at });
      if (!reviewed.ok) return reviewed;
      const { disk, backupName } = reviewed.value;
      const lines = describeSnapshotChange(command, reviewed.value);
      return ok({
        node: disk.record.name,
        actions: [diskAction(disk, { snapshot: reviewed.value.snapshot.name, before: backupName })],
        details: { diskUuid: disk.diskUuid, snapshot: reviewed.value.snapshot, lines },
        describe: () => Promise.resolve(lines),
      });
    },
    isSameChange: ({ nodes }, action) => {
      const record = nodes[node];
      const disk = record === undefined ? null : findDataDisk(record, path);
      return (
        'snapshot' in action &&
        'diskUuid' in action &&
        [snapshot, snapshotTag(snapshot)].includes(action.snapshot) &&
        action.diskUuid === disk?.diskUuid
      );
    },
    alreadyDoneReason: command === 'disk delete-snapshot' ? 'unknown_snapshot' : null,
  };
}

interface ReviewedSnapshot {
  readonly disk: AuthorizedDisk;
  readonly snapshot: ImageSnapshot;
  /** The name of the backup snapshot that a restore takes first. */
  readonly backupName: string;
}

async function reviewSnapshotChange(
  ports: EnginePorts,
  state: LabState,
  change: { readonly command: DiskCommand; readonly request: DiskRequest; readonly at: Instant },
): Promise<Result<ReviewedSnapshot>> {
  const { command, request, at } = change;
  const authorized = authorizeDisk(state, { command, ...request });
  if (!authorized.ok) return authorized;
  const disk = authorized.value;
  const { record, spec, resource } = disk;
  const idle =
    command === 'disk restore' ? await requireDiskIdle(ports, state, { ...disk, doing: 'restore it' }) : ok(undefined);
  if (!idle.ok) return idle;
  const faultless = record.vmFaults === undefined ? idle : await requireVms(ports, 'change', [disk]);
  if (!faultless.ok) return faultless;
  // Both commands append to the file, which would hide that it was truncated.
  const file = ports.layout.absolute(labPaths.dataDisk(disk.diskUuid));
  if (await isDiskTruncated(ports, file, record)) {
    return fail(failure('disk_cut_off', { node: record.name, path: spec.path, file, remedy: null }));
  }
  const image = await inspectDiskImage(ports, disk);
  if (!image.ok) return image;
  const { snapshots } = image.value;
  const found = findSnapshot(snapshots, request.snapshot, disk);
  if (!found.ok) return found;
  const unused = requireUnusedDiskSnapshot(state, { record, path: spec.path, tag: found.value.name });
  if (command === 'disk delete-snapshot' && !unused.ok) return unused;
  const { restoring, restoringBefore } = resource.outputs;
  // An unfinished restore needs its source snapshot, and its backup is the only copy of the previous contents.
  if (command === 'disk delete-snapshot' && typeof restoring === 'string') {
    const needed = [restoring, restoringBefore].includes(found.value.name);
    if (needed) return fail(failure('restore_unfinished', { node: record.name, path: spec.path, snapshot: restoring }));
  }
  const names = snapshots.map(({ name }) => name);
  // A resumed restore reuses the backup name, because that snapshot may already exist.
  const backupName =
    typeof restoringBefore === 'string' ? restoringBefore : snapshotName('restore', { at, taken: names });
  const snapshotCount = countDiskSnapshots(snapshots);
  if (command === 'disk restore' && !names.includes(backupName) && snapshotCount >= maxSnapshots) {
    const { name: snapshot } = found.value;
    return fail(failure('snapshot_limit', { node: record.name, path: spec.path, snapshotCount, snapshot }));
  }
  return ok({ disk, snapshot: found.value, backupName });
}

function describeSnapshotChange(
  command: DiskCommand,
  { disk, snapshot, backupName }: ReviewedSnapshot,
): readonly string[] {
  const { record, spec, resource } = disk;
  const size = resource.outputs.virtualSizeBytes;
  const label = `${snapshot.name}, taken ${formatTime(snapshot.takenAt)}`;
  return [
    `${diskTitle({ ...spec, persistent: isPersistentDisk(record, spec.id) })} of ${record.name}, ${displaySize(size ?? spec.sizeBytes)}`,
    ...(command === 'disk restore'
      ? [
          `  replaces its contents with the snapshot ${label}`,
          `  keeps    its current contents, as the snapshot ${backupName}`,
        ]
      : [`  deletes  the snapshot ${label}, and the data unique to it`, '  keeps    its current contents']),
  ];
}

function formatTime(timestamp: string): string {
  return `${timestamp.slice(0, 16).replace('T', ' ')} UTC`;
}

/** Identifies a root disk, or an attached or retained data disk. */
export interface ReadableDisk {
  readonly record: NodeRecord;
  readonly spec: { readonly path: string };
  /** Null for the root disk. */
  readonly diskUuid: Uuid | null;
}

/** Relative to the lab directory. */
export function diskFileOf({ record, diskUuid }: ReadableDisk): string {
  return diskUuid === null ? labPaths.rootDisk(record.folder) : labPaths.dataDisk(diskUuid);
}

/** Reads the metadata of a disk. Fails if the image is not safe to use. */
export async function inspectDiskImage(ports: EnginePorts, disk: ReadableDisk): Promise<Result<ImageInfo>> {
  const { record, spec, diskUuid } = disk;
  const file = diskFileOf(disk);
  if (diskUuid !== null) return inspectDataDisk(ports, { node: record.name, path: spec.path, file });
  const checked = await inspectRootDisk({ name: record.name, ports }, record);
  return checked.ok ? ports.hypervisor.inspectImage(ports.layout.absolute(file)) : checked;
}

/** Finds a snapshot by its name in the disk, or by the name of its lab snapshot. */
export function findSnapshot(
  snapshots: readonly ImageSnapshot[],
  snapshot: string,
  { record, spec }: Pick<ReadableDisk, 'record' | 'spec'>,
): Result<ImageSnapshot> {
  const known = snapshots.map(({ name }) => name);
  const wanted = known.includes(snapshot) ? snapshot : snapshotTag(snapshot);
  const [found, ...duplicates] = snapshots.filter(({ name }) => name === wanted);
  // Reject an ambiguous name, because QEMU would silently use the first match.
  if (found !== undefined && duplicates.length === 0) return ok(found);
  return fail(failure('unknown_snapshot', { node: record.name, path: spec.path, snapshot, known }));
}

/** Fails unless every VM that has this disk is known to be stopped. `doing` names the action in the error message. */
export async function requireDiskIdle(
  ports: EnginePorts,
  state: LabState,
  {
    record,
    spec,
    diskUuid,
    doing,
  }: Omit<ReadableDisk, 'record'> & { readonly record: Pick<NodeRecord, 'name'>; readonly doing: string },
): Promise<Result<void>> {
  const holders = allInstances(state).filter(
    // The VM of a destroyed instance is already known to have exited.
    ({ phase, uuid, disks }) =>
      phase !== 'destroyed' &&
      (diskUuid === null ? uuid === state.nodes[record.name]?.uuid : disks.some((each) => each.diskUuid === diskUuid)),
  );
  for (const evidence of (await observeNodes(ports, holders)).values()) {
    if (evidence.kind === 'running') {
      return fail(failure('disk_in_use', { node: record.name, path: spec.path, doing }));
    }
    if (evidence.kind === 'unknown') {
      return fail(unknownVmFailure(record.name, evidence));
    }
  }
  return ok(undefined);
}
