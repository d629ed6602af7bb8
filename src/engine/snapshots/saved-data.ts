// Checks that the data of a snapshot is still there, before a restore or a copy uses it.
import { failure, type Failure } from '../../core/errors/result.ts';
import type { RestoreGrant } from '../../core/plan/authorize-snapshot.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import { snapshotTag } from '../../core/state/saved-vm.ts';
import { checkNodeFiles } from '../preflight/storage.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { findShareLoadProblem } from '../shares/saved-memory.ts';
import { inspectDisks } from '../steps/disks.ts';
import { savedFiles } from '../steps/saved-vm.ts';

export async function checkSavedData(
  ports: EnginePorts,
  { snapshot, saved }: Pick<RestoreGrant, 'snapshot' | 'saved'>,
  record: NodeRecord,
): Promise<readonly Failure[]> {
  const deleted = saved.disks.flatMap(({ diskUuid }) =>
    diskUuid === undefined || record.disks.some((disk) => disk.diskUuid === diskUuid)
      ? []
      : [labPaths.dataDisk(diskUuid)],
  );
  if (deleted.length > 0)
    return deleted.map((file) =>
      failure('snapshot_damaged', { snapshot, node: record.name, file: ports.layout.absolute(file), wasDeleted: true }),
    );
  const problems = await checkNodeFiles(ports, record);
  if (problems.length > 0) return problems;
  const disks = await inspectDisks({ name: record.name, ports }, record);
  if (!disks.ok) return disks.failures;
  const tag = snapshotTag(snapshot);
  const problem = saved.memory === null ? null : await findShareLoadProblem(ports, record, { ...saved.memory, tag });
  if (problem !== null) return [failure('snapshot_memory_unusable', { snapshot, node: record.name, problem })];
  const files = savedFiles(ports.layout, record, tag);
  const condition = await ports.hypervisor.inspectSavedVm(files, saved.memory);
  if (!condition.ok) return condition.failures;
  return condition.value.missing.map((file) => failure('snapshot_damaged', { snapshot, node: record.name, file }));
}
