// Finds copies that lack part of their source. Paddock 0.3 cut a snapshot off at the current size of its disk.
import { diskPath, rootDiskPath } from '../../core/spec/disks.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { readNodeFile } from './node-file.ts';

/** Compares each layer with the size at which its disk was created, which node.json records. */
export async function layerWarnings(ports: EnginePorts, record: NodeRecord): Promise<readonly Warning[]> {
  const { hypervisor, layout } = ports;
  const { origin } = record;
  if (origin === undefined || record.phase !== 'committed') return [];
  const created = await readNodeFile(ports, record);
  if (created === null) return [];
  const warnings: Warning[] = [];
  for (const { id, sizeBytes } of [{ id: null, sizeBytes: created.spec.rootDiskBytes }, ...created.spec.disks]) {
    const name = id === null ? origin.rootLayer : origin.dataLayers[id];
    if (name === undefined) continue;
    const layer = await hypervisor.inspectImage(layout.absolute(labPaths.frozenFile(name)));
    if (!layer.ok || layer.value.virtualSizeBytes >= sizeBytes) continue;
    if (await wasGrown(ports, record, id, sizeBytes)) continue;
    const path = id === null ? rootDiskPath : diskPath(created.spec, id);
    warnings.push(warning('layer_truncated', { path, sizeBytes, copiedBytes: layer.value.virtualSizeBytes }));
  }
  return warnings;
}

/** A change of shares or of the SSH port rewrites node.json with the sizes of that time. */
async function wasGrown(
  { store }: EnginePorts,
  { uuid }: NodeRecord,
  disk: string | null,
  sizeBytes: number,
): Promise<boolean> {
  const history = await store.operations();
  const steps = history.ok ? history.value.operations.flatMap(({ operation }) => operation.steps) : [];
  return steps.some(({ action }) => {
    if (action.kind !== 'grow_root_disk' && action.kind !== 'grow_data_disk') return false;
    const grown = action.kind === 'grow_data_disk' ? action.disk : null;
    return action.uuid === uuid && grown === disk && action.sizeBytes === sizeBytes;
  });
}
