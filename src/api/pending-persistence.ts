// Reads the lab's manifest for `destroy`, which keeps a disk that the manifest has marked as persistent since the last `up`.
import type { Result } from '../core/errors/result.ts';
import type { LoadedManifest } from '../core/manifest/loaded.ts';
import type { NodeDisks } from '../core/state/disks.ts';
import { isPersistentDisk, type NodeRecord } from '../core/state/model.ts';
import { warning } from '../core/warnings/catalog.ts';
import type { LabPorts } from './environment.ts';
import { isAbsentManifest, lastManifest, loadManifest } from './manifest.ts';

interface Query {
  readonly scope: readonly string[] | null;
  readonly cwd: string | null;
}

/** Reads nothing unless a data disk would be deleted. An invalid manifest causes only a warning. */
export async function readManifestNodes(ports: LabPorts, { scope, cwd }: Query): Promise<readonly NodeDisks[]> {
  const state = await ports.store.read();
  const records = state.ok ? Object.values(state.value?.nodes ?? {}) : [];
  if (!records.some((record) => (scope?.includes(record.name) ?? true) && losesDataDisk(record))) return [];
  const manifest = await loadOwnManifest(ports, cwd);
  if (manifest === null) return [];
  if (manifest.ok) return manifest.value.desired.nodes.map(({ spec }) => spec);
  const causes = manifest.failures.slice(0, 1);
  ports.events.emit({ kind: 'warning', node: null, warning: warning('persistence_not_checked', { causes }) });
  return [];
}

function losesDataDisk(record: NodeRecord): boolean {
  return record.phase !== 'destroyed' && record.disks.some(({ disk }) => !isPersistentDisk(record, disk));
}

/** The manifest that last changed the lab. A copy has none and a project can move, so the default search follows. */
async function loadOwnManifest(ports: LabPorts, cwd: string | null): Promise<Result<LoadedManifest> | null> {
  const last = await lastManifest(ports.store);
  if (last?.path === '-') return null;
  for (const file of last === null ? [null] : [last.path, null]) {
    const loaded = await loadManifest(ports, { file, cwd });
    if (loaded.ok || !loaded.failures.every(isAbsentManifest)) return loaded;
  }
  return null;
}
