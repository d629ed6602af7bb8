// Locates and loads the manifest, with the applied specs as a fallback.
import { isAbsolute, resolve } from 'node:path';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { parseManifest } from '../core/manifest/inventory.ts';
import { type ResolvedLab, type ResolvedNode, withUserData } from '../core/manifest/model.ts';
import { resolveManifest } from '../core/manifest/resolve.ts';
import { isFilePath } from '../core/manifest/value-readers.ts';
import { varsOwners, withVarsFiles } from '../core/manifest/vars-files.ts';
import type { PlanSource } from '../core/plan/model.ts';
import type { InventorySource } from '../core/provision/model.ts';
import type { ShareSpec } from '../core/spec/spec.ts';
import { existingNodeNames, type GroupMembers, recordedGroups, restrictGroups } from '../core/state/groups.ts';
import type { LabHost } from '../engine/commands/access.ts';
import type { ManifestFiles } from '../ports/host.ts';
import type { StateStore } from '../ports/state.ts';
import type { ReadOnlyPorts } from './environment.ts';

export interface ManifestLocation {
  /** A path, `-` for stdin, or null to search the working directory. */
  readonly file: string | null;
  /** Null if the working directory has been deleted. */
  readonly cwd: string | null;
}

export interface LoadedManifest {
  readonly desired: ResolvedLab;
  readonly source: PlanSource;
  readonly groups: GroupMembers;
  readonly inventory: InventorySource;
  /** Bytes of the user-data files, by their SHA-256. */
  readonly userData: ReadonlyMap<string, Uint8Array>;
}

/** Replaces a missing manifest: the specs in the state are the desired specs. */
export type AppliedSpecs = Pick<LoadedManifest, 'groups' | 'userData'> & {
  readonly desired: null;
  readonly source: { readonly kind: 'applied' };
};

type ManifestPorts = Pick<ReadOnlyPorts, 'manifests' | 'store'>;

/** Reads and resolves a manifest, together with its variable files and user-data files. */
export async function loadManifest(
  { manifests }: Pick<ReadOnlyPorts, 'manifests'>,
  location: ManifestLocation,
): Promise<Result<LoadedManifest>> {
  const read = await manifests.read(location);
  if (!read.ok) return read;
  const { file, path, folder, text, sha256 } = read.value;
  const parsed = parseManifest(text, file);
  if (!parsed.ok) return parsed;
  const varsFiles = await manifests.readVarsFiles(read.value, varsOwners(parsed.value));
  if (!varsFiles.ok) return varsFiles;
  const manifest = withVarsFiles(parsed.value, varsFiles.value);
  if (!manifest.ok) return manifest;
  const resolved = resolveManifest(manifest.value);
  if (!resolved.ok) return resolved;
  const userDataFiles = resolved.value.nodes.flatMap(({ spec, userDataFile, at }) =>
    userDataFile === null ? [] : [{ node: spec.name, path: userDataFile, at }],
  );
  const userData = await manifests.readUserData(userDataFiles, folder);
  if (!userData.ok) return userData;
  const absolute = await withAbsoluteShares(resolved.value, manifests, folder);
  if (!absolute.ok) return absolute;
  const source: PlanSource = path === null ? { kind: 'stdin', sha256 } : { kind: 'file', path, sha256 };
  return ok({
    desired: withAbsoluteUserData(withUserData(absolute.value, userData.value), folder),
    source,
    groups: resolved.value.groups,
    inventory: { directory: (await manifests.expandPath('.', folder)) ?? '/', path, text },
    userData: new Map([...userData.value.values()].map(({ sha256: digest, bytes }) => [digest, bytes])),
  });
}

/** Loads the manifest. If none was specified or found and the lab exists, falls back to the applied specs. */
export async function loadManifestOrApplied(
  ports: ManifestPorts,
  location: ManifestLocation,
): Promise<Result<LoadedManifest | AppliedSpecs>> {
  const desired = await loadManifest(ports, location);
  if (desired.ok || location.file !== null) return desired;
  const absent = desired.failures.every(
    ({ reason }) => reason === 'manifest_not_found' || reason === 'working_directory_gone',
  );
  if (!absent) return desired;
  const state = await ports.store.read();
  if (!state.ok) return state;
  if (!state.value?.lab) return desired;
  const groups = restrictGroups(recordedGroups(state.value), existingNodeNames(state.value));
  return ok({ desired: null, source: { kind: 'applied' }, groups, userData: new Map() });
}

/**
 * Returns the path of the manifest that last changed the lab, or of its saved copy if the manifest came from stdin or
 * is gone. Returns null if no manifest is known, or if the default search finds it.
 */
export async function lastManifestPath(
  { manifests, store }: ManifestPorts,
  cwd: string | null,
): Promise<string | null> {
  const last = await lastManifest(store);
  if (last === null) return null;
  const { path, savedCopy } = last;
  if (path === '-') return savedCopy;
  const discovered = await manifests.read({ file: null, cwd });
  if (discovered.ok && discovered.value.path === path) return null;
  const manifest = await manifests.read({ file: path, cwd });
  return manifest.ok ? path : savedCopy;
}

/**
 * Returns the `vm_hosts` entries of the specified manifest, or else of the manifest that last changed the lab. If
 * that file is missing or invalid, its saved copy is used, because `hosts` must work without a manifest.
 */
export async function readExtraHosts(
  ports: ManifestPorts,
  location: ManifestLocation,
): Promise<Result<readonly LabHost[]>> {
  if (location.file !== null) {
    const manifest = await loadManifest(ports, location);
    return manifest.ok ? ok(distinctHosts(manifest.value.desired)) : manifest;
  }
  const last = await lastManifest(ports.store);
  const candidates =
    last === null ? [null] : [last.path, last.savedCopy].filter((file) => file !== '-' && file !== null);
  for (const file of candidates) {
    const desired = await loadManifest(ports, { file, cwd: location.cwd });
    if (desired.ok) return ok(distinctHosts(desired.value.desired));
  }
  return ok([]);
}

/** Finds the most recent operation that read a manifest. */
export async function lastManifest(
  store: StateStore,
): Promise<{ path: string; sha256: string; savedCopy: string | null } | null> {
  const { findOperations } = await import('../engine/commands/history.ts');
  const history = await findOperations({ store });
  for (const { operation, inputs } of history.ok ? history.value.operations : []) {
    if (operation.manifest !== null) return { ...operation.manifest, savedCopy: inputs };
  }
  return null;
}

/** Every node of a group inherits the same entries. */
function distinctHosts({ nodes }: ResolvedLab): readonly LabHost[] {
  const hosts = nodes
    .flatMap((node) => node.extraHosts ?? [])
    .map(({ address, names: [name, ...aliases] }) => ({ name, address, aliases }));
  return [...new Map(hosts.map((host) => [JSON.stringify(host), host])).values()];
}

/** The saved copy of a manifest is in another directory, so its user-data paths must be absolute. */
function withAbsoluteUserData(desired: ResolvedLab, folder: string | null): ResolvedLab {
  const nodes = desired.nodes.map((node) => {
    const path = node.userDataFile === null ? null : resolve(folder ?? '/', node.userDataFile);
    // Keep the original path if the absolute path would make the saved manifest invalid, and so useless to recovery.
    return path !== null && isFilePath(path) ? { ...node, userDataFile: path } : node;
  });
  return { ...desired, nodes };
}

/** Makes the host path of every share absolute. `folder` is the manifest's directory, or null if that was deleted. */
async function withAbsoluteShares(
  desired: ResolvedLab,
  manifests: ManifestFiles,
  folder: string | null,
): Promise<Result<ResolvedLab>> {
  const nodes: ResolvedNode[] = [];
  for (const node of desired.nodes) {
    const shares: ShareSpec[] = [];
    for (const share of node.spec.shares) {
      const host = isAbsolute(share.host) ? resolve(share.host) : await manifests.expandPath(share.host, folder);
      if (host === null) return fail(failure('working_directory_gone', { wanted: share.host }));
      // Recovery reads the path back from the saved inputs, so it must be valid in a manifest.
      if (!isFilePath(host)) {
        const about = { at: node.at, subject: node.spec.name, variable: 'vm_shares', shown: JSON.stringify(host) };
        const rule = 'the path contains a control character or template markup; rename the directory';
        return fail(failure('bad_path', { ...about, rule }));
      }
      shares.push({ ...share, host });
    }
    nodes.push({ ...node, spec: { ...node.spec, shares } });
  }
  return ok({ ...desired, nodes });
}
