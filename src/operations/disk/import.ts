// The `disk import` command, which replaces the contents of a stopped node's disk with those of a file.
import { displaySize } from '../../core/base/text.ts';
import { discardingCommandLine } from '../../core/commands/lines.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { DiskFileInfo, ImageInfo } from '../../core/image/facts.ts';
import { type AuthorizedImport, authorizeImport, importAction } from '../../core/plan/authorize-disk.ts';
import type { ManifestProtection } from '../../core/plan/authorize-state.ts';
import { diskTitle, formatLastWritten } from '../../core/plan/describe.ts';
import { isBuiltInStep } from '../../core/provision/model.ts';
import { parseSavedManifest } from '../../core/recovery/rebuild.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { formatSize } from '../../core/spec/units.ts';
import { isPersistentDisk, type LabState } from '../../core/state/model.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { WorkGuard } from '../../engine/checkouts/guard.ts';
import { isDiskTruncated, readModificationTimes } from '../../engine/inspect/disks.ts';
import type { Preview } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { LabRequest } from '../specs.ts';
import {
  type DiskChange,
  inspectDiskImage,
  previewDiskChange,
  requireDiskIdle,
  type ReviewedChange,
  runDiskChange,
} from './disk.ts';

type DiskImportRequest = LabRequest<'disk import'> & ManifestProtection;

/** Prompts, then replaces the contents of a disk atomically. The disk keeps its size and its snapshots. */
export async function importDisk(ports: EnginePorts, request: DiskImportRequest): Promise<Result<OperationReport>> {
  const report = await runDiskChange(ports, importChange(ports, request));
  if (report.ok && report.value.status === 'complete') await warnAboutPendingSteps(ports, request.node);
  return report;
}

export function previewDiskImport(ports: EnginePorts, request: DiskImportRequest): Promise<Result<Preview>> {
  return previewDiskChange(ports, importChange(ports, request, { isPreview: true }));
}

function importChange(ports: EnginePorts, request: DiskImportRequest, { isPreview = false } = {}): DiskChange {
  const { node, path, file, yes, signal } = request;
  const override = discardingCommandLine('disk import', { ...request, operands: [node, path, file] });
  const guard = new WorkGuard(ports, { ...request, command: 'disk import', isPreview, override });
  return {
    command: 'disk import',
    node,
    args: [path, file],
    yes,
    signal,
    reportedAction: 'disk_imported',
    review: (state) => reviewImport(ports, state, request, guard),
    // The file may have changed since an interrupted run, and repeating an import is harmless.
    isSameChange: () => false,
    alreadyDoneReason: null,
  };
}

/** The command reads no manifest, so this takes the steps from the last one that an operation saved. */
async function warnAboutPendingSteps({ events, store }: EnginePorts, name: string): Promise<void> {
  const [state, history] = await Promise.all([store.read(), store.operations()]);
  const record = state.ok ? state.value?.nodes[name] : undefined;
  const last = history.ok ? history.value.operations.find(({ inputs }) => inputs !== null) : undefined;
  if (record === undefined || last === undefined) return;
  const { name: node, provisioning } = record;
  const manifest = parseSavedManifest((await store.readSavedManifest(last.operation)) ?? '');
  const defined = manifest?.steps?.filter(({ nodes }) => nodes.includes(node)) ?? [];
  const own = defined.filter(({ manual }) => manual !== true).map((step) => step.name);
  const ignored = new Set(defined.filter(({ manual }) => manual === true).map((step) => step.name));
  const ran =
    provisioning?.results.filter(
      ({ step, status }) => !isBuiltInStep(step) && !ignored.has(step) && status !== 'failed',
    ) ?? [];
  // A rename needs no operation, so equal counts mean that no step is pending.
  if (ran.length >= own.length) return;
  const steps = own.filter((step) => ran.every((result) => result.step !== step));
  events.emit({ kind: 'warning', node, warning: warning('steps_pending_after_import', { node, steps }) });
}

async function reviewImport(
  ports: EnginePorts,
  state: LabState,
  request: DiskImportRequest,
  guard: WorkGuard,
): Promise<Result<ReviewedChange>> {
  const { path, file } = request;
  const authorized = authorizeImport(state, request);
  if (!authorized.ok) return authorized;
  const target = authorized.value;
  const { record, diskUuid } = target;
  const disk = { record, spec: { path }, diskUuid };
  const idle = await requireDiskIdle(ports, state, { ...disk, doing: 'replace its contents' });
  const guarded = idle.ok ? await guard.check(diskUuid === null ? [record] : []) : idle;
  if (!guarded.ok) return guarded;
  // The import carries the snapshots over, which would hide that they are incomplete.
  const diskFile = ports.layout.absolute(target.file);
  if (await isDiskTruncated(ports, diskFile, record)) {
    const cutOff = { node: record.name, path: diskUuid === null ? null : path, file: diskFile, remedy: null };
    return fail(failure('disk_cut_off', cutOff));
  }
  const current = await inspectDiskImage(ports, disk);
  if (!current.ok) return current;
  const refusal = (problem: string): Failure =>
    failure('disk_import_refused', { node: record.name, path, file, problem });
  const source = await ports.images.inspectFile(file);
  if (!source.ok)
    return fail(...source.failures.map((each) => (each.reason === 'image_refused' ? refusal(each.problem) : each)));
  const problem = findMismatch(target, source.value, current.value);
  if (problem !== null) return fail(refusal(problem));
  const { format, virtualSizeBytes: sizeBytes } = source.value;
  const isSmaller = sizeBytes < current.value.virtualSizeBytes;
  const action = importAction(target, { source: { file, format, sizeBytes }, isSmaller });
  const describe = async (): Promise<readonly string[]> => {
    const written = formatLastWritten(target.file, await readModificationTimes(ports, [target.file]));
    const snapshots = current.value.snapshots.map(({ name }) => name);
    const persistent = record.disks.some((each) => each.diskUuid === diskUuid && isPersistentDisk(record, each.disk));
    return [
      `${diskTitle({ path, persistent })} of ${record.name}, ${displaySize(current.value.virtualSizeBytes)}`,
      `  deletes  its current contents, ${written}`,
      `  writes   ${file}, ${format}, ${displaySize(sizeBytes)}`,
      `  keeps    ${snapshots.length === 0 ? '' : `its snapshots (${snapshots.join(', ')}) and `}every other disk`,
      ...guard.lines,
    ];
  };
  return ok({ node: record.name, actions: [action], details: action, describe });
}

/** Explains why the file cannot become the contents of the disk, or returns null. */
function findMismatch({ record, diskUuid }: AuthorizedImport, source: DiskFileInfo, disk: ImageInfo): string | null {
  const isRoot = diskUuid === null;
  if (source.virtualSizeBytes > disk.virtualSizeBytes) {
    const needed = formatSize(Math.ceil(source.virtualSizeBytes / 2 ** 20) * 2 ** 20);
    const setting = isRoot ? 'vm_disk' : 'the size of the disk in vm_disks';
    return `it has ${displaySize(source.virtualSizeBytes)} and the disk only ${displaySize(disk.virtualSizeBytes)}. Set ${setting} to ${needed} or more, then run resize in this lab`;
  }
  if (!isRoot) return null;
  if (!source.hasBootRecord) return 'it has no boot record, so it is not a root disk';
  if (record.machine?.firmware === 'uefi' && !source.hasEfiSystemPartition)
    return 'it has no EFI system partition, and the node boots with UEFI. Add it with image import instead';
  return null;
}
