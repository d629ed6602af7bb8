// Steps that replace the contents of a root disk or a data disk with those of a file.
import { ok, type Result } from '../../core/errors/result.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { isBuiltInStep } from '../../core/provision/model.ts';
import { clearedReformatOutputs, diskPath, reformatSnapshotOutput } from '../../core/spec/disks.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { updateNode } from '../../core/state/nodes.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { Running } from '../../core/state/permits.ts';
import { withoutOutputs } from '../../core/state/resources.ts';
import { type Effect, getNodeRecord, type NodeContext } from '../runtime/context.ts';
import { orDiskFull } from './disk-full.ts';
import { clearDiskWarnings } from './disks.ts';

/** Long enough to copy terabytes to a slow disk. */
const timeoutMs = 24 * 60 * 60_000;

// A crash can follow the replacement of the file, so each step first commits what the new contents need. That is
// harmless for the previous contents.

const importRootDisk: Effect<'import_root_disk'> = async (context, permit, record) => {
  const recorded = await record({
    change: updateNode(context.name, (node) => forgetBuiltInSteps({ ...node, vm: withoutOutputs(node.vm, 'work') })),
  });
  if (!recorded.ok) return recorded;
  const replaced = await replaceContents(context, permit, labPaths.rootDisk(getNodeRecord(context).folder));
  return replaced.ok ? ok({}) : replaced;
};

const importDataDisk: Effect<'import_data_disk'> = async (context, permit, record) => {
  // Like restored data, imported data is never reformatted.
  const recorded = await record({ outputs: { restored: true, ...(permit.isSmaller && { growthDue: true }) } });
  if (!recorded.ok) return recorded;
  const replaced = await replaceContents(context, permit, labPaths.dataDisk(permit.diskUuid));
  if (!replaced.ok) return replaced;
  return ok({
    outputs: { damage: null, reformatBlocker: null, ...reformatSnapshotOutput([]), ...clearedReformatOutputs },
    change: updateNode(context.name, clearDiskWarnings(diskPath(getNodeRecord(context).spec, permit.disk))),
  });
};

async function replaceContents(
  { ports, name, signal }: NodeContext,
  permit: Running<ActionOf<'import_root_disk' | 'import_data_disk'>>,
  path: string,
): Promise<Result<void>> {
  const { source } = permit;
  const file = ports.layout.absolute(path);
  ports.events.emit({ kind: 'waiting', node: name, what: `the import of ${source.file}`, timeoutMs });
  const imported = await ports.hypervisor.importImage(permit, { file, source, timeoutMs, signal });
  return orDiskFull({ ports }, file, imported);
}

/** The next `up` applies the guest settings and the packages again. The user's steps keep their results. */
function forgetBuiltInSteps(record: NodeRecord): NodeRecord {
  const { provisioning } = record;
  if (provisioning === undefined) return record;
  const results = provisioning.results.filter(({ step }) => !isBuiltInStep(step));
  return { ...record, provisioning: { ...provisioning, results } };
}

export const diskImportEffects = { import_root_disk: importRootDisk, import_data_disk: importDataDisk };
