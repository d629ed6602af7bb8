// Read-only checks for disk files that are missing, truncated or replaced while their VM is running.
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { type ImageInfo, findDataChainProblem } from '../../core/image/facts.ts';
import type { LastWritten } from '../../core/plan/describe.ts';
import type { Evidence } from '../../core/recovery/evidence.ts';
import { diskPath } from '../../core/spec/disks.ts';
import { type PreservedDisks, unfinishedRestores } from '../../core/state/disks.ts';
import { isPersistentDisk, type NodeRecord, type LabState } from '../../core/state/model.ts';
import { labDirectories } from '../../core/state/paths.ts';
import {
  isDiskResource,
  type Resource,
  type ResourceKind,
  allResources,
  allDisks,
} from '../../core/state/resources.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const kindsOpenedByVm: readonly ResourceKind[] = ['root_disk', 'data_disk', 'seed', 'firmware_vars'];

type TruncationPorts = Pick<EnginePorts, 'layout' | 'processes'> & {
  readonly hypervisor: Pick<EnginePorts['hypervisor'], 'isTruncated'>;
};

export type FilePorts = TruncationPorts & { readonly nodeFiles: Pick<EnginePorts['nodeFiles'], 'missing'> };

type OpenFilePorts = Pick<EnginePorts, 'layout'> & {
  readonly hypervisor: Pick<EnginePorts['hypervisor'], 'replacedDisks'>;
};

interface LostFiles {
  /** Failures of the check itself. If there are any, `missing` is empty. */
  readonly checkFailures: readonly Failure[];
  /** `file` is absolute. */
  readonly missing: readonly { readonly resource: Resource; readonly file: string }[];
  readonly truncated: readonly TruncatedDisk[];
  /** The command that replaces the lost files, if one is safe to suggest. */
  readonly remedy: 'recreate' | 'destroy' | null;
}

interface TruncatedDisk {
  readonly resource: Resource;
  /** The mount point in the guest. Null for the root disk. */
  readonly path: string | null;
  /** The absolute path on the host. */
  readonly file: string;
}

/** Finds the missing files among a node's selected resources, and all of its truncated disks. */
export async function findLostFiles(
  ports: FilePorts,
  record: NodeRecord,
  isSelected: (resource: Resource) => boolean,
): Promise<LostFiles> {
  const expected = allResources(record).flatMap((resource) =>
    resource.file !== null && resource.state === 'complete' && isSelected(resource)
      ? [{ resource, file: ports.layout.absolute(resource.file) }]
      : [],
  );
  const checked = await ports.nodeFiles.missing(expected.map(({ file }) => file));
  const missingPaths = new Set(checked.ok ? checked.value : []);
  const missing = expected.filter(({ file }) => missingPaths.has(file));
  const truncated = await findTruncatedDisks(ports, record);
  const remedy = chooseRemedy(record, missing, truncated);
  return { checkFailures: checked.ok ? [] : checked.failures, missing, truncated, remedy };
}

export function isOpenedByVm({ kind }: Resource): boolean {
  return kindsOpenedByVm.includes(kind);
}

/**
 * Suggests `recreate`, or `destroy` if a persistent disk is missing, because a recreate needs that disk. Suggests
 * nothing if no disk is lost, since that would erase an intact root disk, or if a persistent disk is truncated, since
 * it would be retained and then rejected by the next instance.
 */
function chooseRemedy(
  record: NodeRecord,
  missing: LostFiles['missing'],
  truncated: readonly TruncatedDisk[],
): LostFiles['remedy'] {
  const isPersistent = ({ resource }: { readonly resource: Resource }) =>
    resource.kind === 'data_disk' && isPersistentDisk(record, resource.disk);
  if (truncated.some(isPersistent)) return null;
  if (missing.some(isPersistent)) return 'destroy';
  if (![...missing, ...truncated].some(({ resource }) => isDiskResource(resource))) return null;
  // A node that was never fully created cannot be recreated.
  return record.phase === 'creating' ? 'destroy' : 'recreate';
}

async function findTruncatedDisks(ports: TruncationPorts, record: NodeRecord): Promise<readonly TruncatedDisk[]> {
  const results = await Promise.all(
    allDisks(record).map(async (resource) => {
      if (resource.file === null || resource.state !== 'complete') return [];
      const file = ports.layout.absolute(resource.file);
      if (!(await isDiskTruncated(ports, file, record))) return [];
      const path = resource.disk === null ? null : diskPath(record.spec, resource.disk);
      return [{ resource, path, file }];
    }),
  );
  return results.flat();
}

/**
 * Returns true if a disk file is truncated, for example by an interrupted copy. `instance` is the disk's last user, if
 * it still exists. Returns false while its VM may be running, or if the check is inconclusive.
 */
export async function isDiskTruncated(
  { hypervisor, layout, processes }: TruncationPorts,
  file: string,
  instance: NodeRecord | null,
): Promise<boolean> {
  const process = instance === null ? null : vmTarget(layout, instance).process;
  if (process !== null && processes.checkLiveness(process) !== 'gone') return false;
  return hypervisor.isTruncated(file);
}

/**
 * Returns the instances of interrupted recreates that cannot resume because a file is missing or truncated. Once the
 * replacement has run, a lost persistent disk does not count, because another instance would need it too.
 */
export async function findUnresumableReplacements(
  ports: FilePorts,
  state: LabState | null,
): Promise<ReadonlySet<Uuid>> {
  if (state === null) return new Set();
  const replacements = Object.entries(state.replacements).flatMap(
    ([name, { replacement }]) => replacement?.record ?? state.nodes[name] ?? [],
  );
  const lost = await Promise.all(
    replacements.map(async (instance) => {
      const { missing, truncated } = await findLostFiles(ports, instance, isOpenedByVm);
      const isNeeded = ({ resource }: { readonly resource: Resource }) =>
        instance.phase === 'creating' || !isPersistentDisk(instance, resource.disk);
      return [...missing, ...truncated].some(isNeeded) ? [instance.uuid] : [];
    }),
  );
  return new Set(lost.flat());
}

/**
 * Returns the disks whose files were deleted, moved or replaced while QEMU has them open, for example by restoring a
 * backup. The next start would not see the VM's writes. Empty if this cannot be determined.
 */
export function findDeletedDisks({ layout, hypervisor }: OpenFilePorts, record: NodeRecord): readonly Resource[] {
  const disks = allDisks(record);
  const fileOf = ({ file }: Resource): string => layout.absolute(file ?? '');
  const replaced = hypervisor.replacedDisks(vmTarget(layout, record), disks.map(fileOf));
  return disks.filter((resource) => replaced.includes(fileOf(resource)));
}

/** Fails with `disk_deleted` if stopping the VM would lose a preserved disk that exists only as QEMU's open file. */
export function requireNoDiskLoss(ports: OpenFilePorts, record: NodeRecord, preserved: PreservedDisks): Result<void> {
  if (preserved === 'none') return ok(undefined);
  const lost = findDeletedDisks(ports, record).filter(
    ({ disk }) => preserved === 'all' || isPersistentDisk(record, disk),
  );
  const failures = lost.map((resource) =>
    failure('disk_deleted', {
      node: record.name,
      disk: diskLabel(record, resource),
      file: ports.layout.absolute(resource.file ?? ''),
      remedy: 'poweroff',
    }),
  );
  return failures.length === 0 ? ok(undefined) : fail(...failures);
}

/** Returns a warning, with a remedy, for each disk that is missing, replaced, truncated or partly restored. */
export async function diskFileWarnings(
  ports: FilePorts & OpenFilePorts,
  record: NodeRecord,
  vm: Evidence['kind'],
): Promise<readonly Warning[]> {
  if (record.phase !== 'committed') return [];
  // A file that could not be checked is not reported as missing.
  const { missing, truncated, remedy } = await findLostFiles(ports, record, isDiskResource);
  const deleted = vm === 'not_running' ? [] : findDeletedDisks(ports, record);
  const node = record.name;
  return [
    ...unfinishedRestores(record).map((restore) => restore.failure),
    ...deletedDiskWarnings(ports, record, deleted),
    ...missing
      .filter(({ resource }) => !deleted.includes(resource))
      .map(({ resource, file }) => warning('disk_missing', { node, disk: diskLabel(record, resource), file, remedy })),
    ...truncated.map(({ path, file }) => warning('disk_cut_off', { node, path, file, remedy })),
  ];
}

export function deletedDiskWarnings(
  { layout }: Pick<OpenFilePorts, 'layout'>,
  record: NodeRecord,
  deleted: readonly Resource[],
): readonly Warning[] {
  return deleted.map((resource) =>
    warning('disk_deleted', {
      node: record.name,
      disk: diskLabel(record, resource),
      file: layout.absolute(resource.file ?? ''),
    }),
  );
}

function diskLabel({ spec }: NodeRecord, { kind, disk }: Resource): string {
  return kind === 'root_disk' ? 'root disk' : `disk ${diskPath(spec, disk ?? '')}`;
}

/**
 * Reads a data disk's metadata. Fails with `data_disk_broken` if the image refers to another file. An image that is
 * marked corrupt passes, because its data may still be recoverable.
 */
export async function inspectDataDisk(
  { hypervisor, layout }: Pick<EnginePorts, 'hypervisor' | 'layout'>,
  disk: { readonly node: NodeName; readonly path: string; readonly file: string },
): Promise<Result<ImageInfo>> {
  const { node, path } = disk;
  const file = layout.absolute(disk.file);
  const image = await hypervisor.inspectImage(file);
  const problem = image.ok ? findDataChainProblem(image.value, layout.absolute(labDirectories.bases)) : null;
  return problem === null ? image : fail(failure('data_disk_broken', { node, path, file, problem }));
}

/** Returns modification times for a deletion prompt. Paths are relative to the lab directory. */
export async function readModificationTimes(
  { nodeFiles, layout }: Pick<EnginePorts, 'nodeFiles' | 'layout'>,
  files: readonly string[],
): Promise<LastWritten> {
  const times = await nodeFiles.lastWritten(files.map((file) => layout.absolute(file)));
  return Object.fromEntries(
    files.flatMap((file) => {
      const at = times.get(layout.absolute(file));
      return at === undefined ? [] : [[file, at] as const];
    }),
  );
}
