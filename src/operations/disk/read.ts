// The read-only disk commands, `disk list` and `disk export`.
import pLimit from 'p-limit';
import { describeFailures, markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { findDataChainProblem } from '../../core/image/facts.ts';
import { attachedDisk, findDataDisk, retainedPaths, unknownDisk } from '../../core/plan/authorize-disk.ts';
import { selectNodes, sortedNodeRecords } from '../../core/plan/desired.ts';
import type { DiskExportReport, DiskListReport } from '../../core/report/schemas.ts';
import { rootDiskPath } from '../../core/spec/disks.ts';
import { retainedDisksOf } from '../../core/state/disks.ts';
import type { LabState, NodeRecord, RetainedDisk } from '../../core/state/model.ts';
import { labDirectories } from '../../core/state/paths.ts';
import { allDisks } from '../../core/state/resources.ts';
import { readBestEffortState } from '../../engine/inspect/state.ts';
import { requireOutsideLab } from '../../engine/preflight/destinations.ts';
import { failWithoutLab } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { ExportRequest } from '../../ports/backend.ts';
import type { LabRequest } from '../specs.ts';
import { diskFileOf, findSnapshot, inspectDiskImage, type ReadableDisk, requireDiskIdle } from './disk.ts';

const maxConcurrentProbes = 4;
/** In these states, a node does not have the disk. */
const absentStates = ['pending', 'claimed', 'destroyed', 'retained'];
/** Shown in progress output. Must match the timeout of the hypervisor's `exportImage`. */
const exportTimeoutMs = 24 * 60 * 60_000;

type ListedDisk = DiskListReport['disks'][number];
type RecordedDisk = Omit<ListedDisk, 'hostBytes' | 'lastWritten' | 'snapshots' | 'problem'>;

/** Lists all attached and retained disks with their sizes and snapshots. Takes no lock. */
export async function listDisks(ports: EnginePorts): Promise<Result<DiskListReport>> {
  const state = await readBestEffortState(ports);
  if (!state.ok) return markNothingChanged(state);
  const { state: labState, note } = state.value;
  const nodes = sortedNodeRecords(labState).filter(({ phase }) => phase !== 'destroyed');
  const recorded = [...nodes.flatMap(attachedDisks), ...(labState?.retained ?? []).map(retainedDisk)];
  const modificationTimes = await ports.nodeFiles.lastWritten(recorded.map(({ file }) => ports.layout.absolute(file)));
  const limit = pLimit(maxConcurrentProbes);
  const disks = await Promise.all(recorded.map((disk) => limit(() => inspectDisk(ports, disk, modificationTimes))));
  return ok({ note, disks });
}

function attachedDisks(record: NodeRecord): readonly RecordedDisk[] {
  const { name: node, spec } = record;
  const disks: RecordedDisk[] = [];
  for (const { disk: id, file, state, outputs } of allDisks(record)) {
    if (file === null || absentStates.includes(state)) continue;
    const root = { path: null, fs: null, persistent: false, sizeBytes: spec.rootDiskBytes };
    const disk = id === null ? root : spec.disks.find((each) => each.id === id);
    if (disk === undefined) continue;
    const { path, fs, persistent } = disk;
    const sizeBytes = outputs.virtualSizeBytes ?? disk.sizeBytes;
    disks.push({
      node,
      state: 'attached',
      path,
      fs,
      persistent,
      sizeBytes,
      file,
      restoring: outputs.restoring ?? null,
    });
  }
  return disks;
}

function retainedDisk({ node, path, fs, virtualSizeBytes, file }: RetainedDisk): RecordedDisk {
  // The report calls a retained disk `kept`.
  return { node, state: 'kept', path, fs, persistent: true, sizeBytes: virtualSizeBytes, file, restoring: null };
}

async function inspectDisk(
  { hypervisor, layout }: EnginePorts,
  disk: RecordedDisk,
  modificationTimes: ReadonlyMap<string, string>,
): Promise<ListedDisk> {
  const file = layout.absolute(disk.file);
  const lastWritten = modificationTimes.get(file) ?? null;
  const image = await hypervisor.inspectImage(file);
  if (!image.ok) {
    const problem = describeFailures(image.failures);
    return { ...disk, hostBytes: null, lastWritten, snapshots: [], problem };
  }
  const { virtualSizeBytes, actualSizeBytes, snapshots } = image.value;
  // The backing file of a root disk is checked when its node starts.
  const backingProblem =
    disk.path === null ? null : findDataChainProblem(image.value, layout.absolute(labDirectories.bases));
  const problem = backingProblem === null ? null : `${file} ${backingProblem}`;
  return { ...disk, sizeBytes: virtualSizeBytes, hostBytes: actualSizeBytes, lastWritten, snapshots, problem };
}

type DiskExportRequest = LabRequest<'disk export'>;

/** `restoring` holds the snapshot name while a restore is unfinished. */
type ExportedDisk = ReadableDisk & { readonly restoring: unknown };

/** Copies a disk or one of its snapshots to a new file. Exporting the current contents requires a stopped VM. */
export async function exportDisk(ports: EnginePorts, request: DiskExportRequest): Promise<Result<DiskExportReport>> {
  const state = await readBestEffortState(ports);
  if (!state.ok) return markNothingChanged(state);
  const { state: labState, note } = state.value;
  if (note !== null) ports.events.emit({ kind: 'note', text: note });
  if (labState === null) return failWithoutLab(ports, 'disk export');
  const disk = findDisk(labState, request);
  if (!disk.ok) return disk;
  const destination = await requireOutsideLab(ports, [request.to]);
  if (!destination.ok) return destination;
  const readable = await checkReadable(ports, labState, disk.value, request.snapshot);
  if (!readable.ok) return readable;
  const { format, snapshot, to, signal } = request;
  const file = ports.layout.absolute(diskFileOf(disk.value));
  const { name } = disk.value.record;
  const onBegin = (): void => {
    const what = `the export of disk ${request.path}`;
    ports.events.emit({ kind: 'waiting', node: name, what, timeoutMs: exportTimeoutMs });
  };
  const exported = await ports.hypervisor.exportImage({ file, ...readable.value, format, to, onBegin, signal });
  return exported.ok ? ok({ node: name, path: request.path, snapshot, format, file: to }) : exported;
}

/** Finds the node's attached disk at this path, or else the most recently retained disk. */
function findDisk(state: LabState, { node, path, retained: wantsRetained }: DiskExportRequest): Result<ExportedDisk> {
  const selected = selectNodes([node], { nodes: Object.values(state.nodes), skipped: [] });
  if (!selected.ok) return selected;
  const record = state.nodes[node];
  if (record === undefined) throw new Error(`selected node ${node} is not in the state`);
  const retained = retainedDisksOf(state, record.name).find((disk) => disk.path === path);
  if (wantsRetained && retained === undefined)
    return fail(
      failure('unknown_disk', { node: record.name, path, known: retainedPaths(state, node), isRetained: true }),
    );
  if (path === rootDiskPath) {
    if (absentStates.includes(record.rootDisk.state))
      return fail(failure('not_created', { nodes: [record.name], next: [['up', record.name]] }));
    return ok({ record, spec: { path }, diskUuid: null, restoring: null });
  }
  const attached = wantsRetained ? null : attachedDisk(record, path);
  if (attached !== null) return ok({ ...attached, restoring: attached.resource.outputs.restoring });
  if (retained === undefined) return fail(unknownDisk(record, path));
  // The disk may have been retained in the middle of a restore.
  const previous = findDataDisk(record, path);
  const restoring = previous?.diskUuid === retained.diskUuid ? previous.resource.outputs.restoring : null;
  return ok({ record, spec: { path }, diskUuid: retained.diskUuid, restoring });
}

/** Returns the disk's own name for the snapshot, and the directory of its backing file. */
async function checkReadable(
  ports: EnginePorts,
  state: LabState,
  disk: ExportedDisk,
  snapshot: string | null,
): Promise<Result<Pick<ExportRequest, 'snapshot' | 'bases'>>> {
  const { record, spec, restoring } = disk;
  if (snapshot === null) {
    if (typeof restoring === 'string') {
      return fail(failure('restore_unfinished', { node: record.name, path: spec.path, snapshot: restoring }));
    }
    const idle = await requireDiskIdle(ports, state, { ...disk, doing: 'export its current contents' });
    if (!idle.ok) return idle;
  }
  const image = await inspectDiskImage(ports, disk);
  if (!image.ok) return image;
  const bases = ports.layout.absolute(labDirectories.bases);
  if (snapshot === null) return ok({ snapshot, bases });
  const found = findSnapshot(image.value.snapshots, snapshot, disk);
  return found.ok ? ok({ snapshot: found.value.name, bases }) : found;
}
