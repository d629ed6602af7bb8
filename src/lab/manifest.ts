// Locates and loads the manifest, with the applied specs as a fallback.
import { basename, isAbsolute, resolve } from 'node:path';
import { isBelow } from '../core/base/paths.ts';
import { type Checkout, knownCheckouts, withClonedCheckouts } from '../core/checkouts/model.ts';
import { fail, type Failed, failure, type Failure, ok, type Result, usageError } from '../core/errors/result.ts';
import { describeDefaultUserSettings } from '../core/guest/cloud-config.ts';
import { type UserData, userDataKind } from '../core/guest/cloud-init.ts';
import type { LabHost } from '../core/guest/ssh.ts';
import { normalizeImage } from '../core/image/selector.ts';
import type { Notice } from '../core/manifest/diagnostics.ts';
import { imageVariable } from '../core/manifest/image-override.ts';
import { parseManifest } from '../core/manifest/inventory.ts';
import type { LoadedManifest, ManifestLocation, ManifestOptions } from '../core/manifest/loaded.ts';
import { type ResolvedLab, type ResolvedNode, withUserData } from '../core/manifest/model.ts';
import { suggestConversion } from '../core/manifest/real-inventory.ts';
import { resolveManifest } from '../core/manifest/resolve.ts';
import { isFilePath } from '../core/manifest/value-readers.ts';
import { varsOwners, withVarsFiles } from '../core/manifest/vars-files.ts';
import type { PlanSource } from '../core/plan/model.ts';
import { hasWritableShare } from '../core/shares/access.ts';
import { type SharedDirectory, withSharePaths } from '../core/shares/paths.ts';
import { namesOf, type ShareSpec } from '../core/spec/spec.ts';
import { existingNodeNames, recordedGroups, restrictGroups } from '../core/state/groups.ts';
import type { Operation } from '../core/state/model.ts';
import type { ManifestFiles } from '../ports/host.ts';
import type { StateStore } from '../ports/state.ts';
import { checkLocalPlays } from './ansible/local-plays.ts';
import type { OperationContext } from './context.ts';
import type { ReadOnlyPorts } from './environment.ts';

/** The machine whose directories the shares name. Without `home`, a path below `~` stays as it is. */
interface ShareServer {
  readonly name: string;
  readonly home: string | null;
}

/** Replaces a missing manifest: the specs in the state are the desired specs. */
export type AppliedSpecs = Pick<LoadedManifest, 'groups' | 'userData'> & {
  readonly desired: null;
  readonly source: { readonly kind: 'applied' };
};

type FilePorts = Pick<ReadOnlyPorts, 'manifests' | 'client'>;

type ManifestPorts = FilePorts & Pick<ReadOnlyPorts, 'store'>;

/** Reads and resolves a manifest, together with its variable files and user-data files. */
export async function loadManifest(
  { manifests, client }: FilePorts,
  location: ManifestLocation,
  server?: ShareServer,
): Promise<Result<LoadedManifest>> {
  // The shares of a remote lab are directories of the server, so the server inspects them.
  if (client !== undefined) return withInspectedShares(await client.loadManifest(location), manifests);
  const loaded = await readManifest(manifests, location, server);
  return server === undefined ? withInspectedShares(loaded, manifests) : loaded;
}

async function withInspectedShares(
  loaded: Result<LoadedManifest>,
  manifests: ManifestFiles,
): Promise<Result<LoadedManifest>> {
  if (!loaded.ok) return loaded;
  const { desired } = loaded.value;
  const keyOf = ({ host, guestDirs }: ShareSpec): string => JSON.stringify([host, guestDirs]);
  const directories = new Map<string, SharedDirectory>();
  for (const share of desired.nodes.flatMap(({ spec }) => spec.shares)) {
    if (!directories.has(keyOf(share)))
      directories.set(keyOf(share), await manifests.inspectShare(share.host, share.guestDirs ?? []));
  }
  const inspect = (share: ShareSpec): SharedDirectory => {
    const directory = directories.get(keyOf(share));
    if (directory === undefined) throw new Error(`the share was not inspected: ${share.host}`);
    return directory;
  };
  return ok({ ...loaded.value, desired: withSharePaths(desired, inspect) });
}

async function readManifest(
  manifests: ManifestFiles,
  location: ManifestLocation,
  server: ShareServer | undefined,
): Promise<Result<LoadedManifest>> {
  const read = await manifests.read(location);
  if (!read.ok) return fail(...read.failures.map((each) => withImageOverride(each, manifests)));
  const { file, path, folder, text, sha256 } = read.value;
  const parsed = parseManifest(text, file);
  if (!parsed.ok) return suggestConversion(parsed, read.value);
  const varsFiles = await manifests.readVarsFiles(read.value, varsOwners(parsed.value));
  if (!varsFiles.ok) return varsFiles;
  const manifest = withVarsFiles(parsed.value, varsFiles.value);
  if (!manifest.ok) return manifest;
  const resolved = resolveManifest(manifest.value, manifests.imageOverride);
  if (!resolved.ok) return suggestConversion(resolved, read.value, parsed.value);
  const userDataFiles = resolved.value.nodes.flatMap(({ spec, userDataFile, at }) =>
    userDataFile === null ? [] : [{ node: spec.name, path: userDataFile, at }],
  );
  const userData = await manifests.readUserData(userDataFiles, folder);
  if (!userData.ok) return userData;
  const absolute = await withAbsoluteShares(manifests, resolved.value, (path, refuse, isPrivate) =>
    server === undefined || isPrivate ? expandOnHost(manifests, path, folder) : expandOnServer(server, path, refuse),
  );
  if (!absolute.ok) return absolute;
  const source: PlanSource = path === null ? { kind: 'stdin', sha256 } : { kind: 'file', path, sha256 };
  const notices = [
    ...resolved.value.notices,
    ...defaultUserNotices(resolved.value, userData.value),
    ...(await checkLocalPlays(manifests, resolved.value, folder)),
  ];
  return ok({
    desired: withAbsoluteUserData(withUserData({ ...absolute.value, notices }, userData.value), folder),
    source,
    groups: resolved.value.groups,
    inventory: { directory: (await manifests.expandPath('.', folder)) ?? '/', path, text },
    userData: new Map([...userData.value.values()].map(({ sha256: digest, bytes }) => [digest, bytes])),
  });
}

/** Warns once for each file. */
function defaultUserNotices(lab: ResolvedLab, files: ReadonlyMap<string, UserData>): readonly Notice[] {
  const notices: Notice[] = [];
  for (const [path, { bytes }] of files) {
    const text = Buffer.from(bytes).toString('utf8');
    const node = lab.nodes.find(({ userDataFile }) => userDataFile === path);
    if (node === undefined || userDataKind(text) !== 'cloud_config') continue;
    const problem = describeDefaultUserSettings(text, lab.envelope.user);
    if (problem !== null)
      notices.push({
        level: 'warning',
        reason: 'default_user_absent',
        at: node.at,
        message: `vm_user_data ${path} ${problem}`,
      });
  }
  return notices;
}

/** Loads the manifest. If none was specified or found and the lab exists, falls back to the applied specs. */
export async function loadManifestOrApplied(
  ports: ManifestPorts,
  { ignoresProtection, ...location }: ManifestLocation & ProtectionRequest,
): Promise<Result<LoadedManifest | AppliedSpecs>> {
  const desired = await forLab(ports, await loadManifest(ports, location));
  if (desired.ok && ignoresProtection === true) return ok(withoutProtection(desired.value));
  if (desired.ok || location.file !== null) return desired;
  if (!desired.failures.every(isAbsentManifest)) return desired;
  const state = await ports.store.read();
  if (!state.ok) return state;
  if (!state.value?.lab) return desired;
  const { image } = state.value.lab.envelope;
  if (desired.failures.some((each) => 'imageOverride' in each && each.imageOverride !== image)) {
    const problem = `no manifest found, so --image and ${imageVariable} cannot change the lab's image ${image}; pass -f FILE`;
    return usageError(problem);
  }
  const groups = restrictGroups(recordedGroups(state.value), existingNodeNames(state.value));
  return ok({ desired: null, source: { kind: 'applied' }, groups, userData: new Map() });
}

/** A clone keeps its private checkouts. Only a manifest with a writable share needs the state for that. */
async function forLab({ store }: ManifestPorts, loaded: Result<LoadedManifest>): Promise<Result<LoadedManifest>> {
  if (!loaded.ok || !loaded.value.desired.nodes.some(({ spec }) => hasWritableShare(spec))) return loaded;
  const state = await store.read();
  return state.ok ? ok({ ...loaded.value, desired: withClonedCheckouts(loaded.value.desired, state.value) }) : loaded;
}

/** Only the client of a remote lab knows the override, and the server decides whether the applied specs can serve. */
function withImageOverride(each: Failure, { imageOverride }: ManifestFiles): Failure {
  if (each.reason !== 'manifest_not_found' || imageOverride === undefined) return each;
  return { ...each, imageOverride: normalizeImage(imageOverride, null) };
}

export function isAbsentManifest({ reason }: Failure): boolean {
  return reason === 'manifest_not_found' || reason === 'working_directory_gone';
}

export interface ProtectionRequest {
  /** Ignores `vm_protect`, which would prevent the disposal of a temporary lab. */
  readonly ignoresProtection?: boolean | undefined;
}

function withoutProtection(manifest: LoadedManifest): LoadedManifest {
  const nodes = manifest.desired.nodes.map((node) => ({ ...node, protect: false }));
  return { ...manifest, desired: { ...manifest.desired, nodes } };
}

/**
 * Returns the path of the manifest that last changed the lab, or of its saved copy if the manifest came from stdin or
 * is gone. Returns null if no manifest is known, or if the default search finds it. `project` is the lab's current
 * project directory, where the manifest is after a move. The saved copy would have the old paths of shares and files.
 */
export async function lastManifestPath(
  ports: ManifestPorts,
  cwd: string | null,
  project: string | null = null,
): Promise<string | null> {
  const last = await lastManifest(ports.store);
  if (last === null) return null;
  const { path, savedCopy } = last;
  if (path === '-') return savedCopy;
  const discovered = await locateManifest(ports, { file: null, cwd });
  const hasMoved = project !== null && !isBelow(path, project);
  for (const file of hasMoved ? [path, resolve(project, basename(path))] : [path]) {
    if (discovered === file) return null;
    if ((await locateManifest(ports, { file, cwd })) !== null) return file;
  }
  return savedCopy;
}

/** Returns the absolute path of the manifest, or null if it cannot be read. */
export async function locateManifest(
  { manifests, client }: FilePorts,
  location: ManifestLocation,
): Promise<string | null> {
  if (client !== undefined) return client.locateManifest(location);
  const read = await manifests.read(location);
  return read.ok ? read.value.path : null;
}

/** Returns the `vm_hosts` entries. */
export async function readExtraHosts(
  ports: ManifestPorts,
  location: ManifestLocation,
): Promise<Result<readonly LabHost[]>> {
  const nodes = await readManifestNodes(ports, location);
  return nodes.ok ? ok(distinctHosts(nodes.value)) : nodes;
}

/** Returns the names of the real servers that the nodes stand for, in lower case. */
export async function readServerNames(
  ports: ManifestPorts,
  location: ManifestLocation,
): Promise<Result<readonly string[]>> {
  const nodes = await readManifestNodes(ports, location);
  if (!nodes.ok) return nodes;
  const standIns = nodes.value.filter(({ isStandIn }) => isStandIn);
  // A conversion keeps a server's other names as the full name and the aliases, but may invent the node's name.
  return ok(standIns.flatMap(({ hostKey, spec }) => [hostKey.toLowerCase(), ...namesOf(spec).slice(1)]));
}

/**
 * Reads the specified manifest, or else the manifest that last changed the lab. If that file is missing or invalid,
 * its saved copy is used, because `hosts` and `ssh-config` must work without a manifest.
 */
async function readManifestNodes(
  ports: ManifestPorts,
  location: ManifestLocation,
): Promise<Result<readonly ResolvedNode[]>> {
  if (location.file !== null) {
    const manifest = await loadManifest(ports, location);
    return manifest.ok ? ok(manifest.value.desired.nodes) : manifest;
  }
  const last = await lastManifest(ports.store);
  const candidates =
    last === null ? [null] : [last.path, last.savedCopy].filter((file) => file !== '-' && file !== null);
  for (const file of candidates) {
    const desired = await loadManifest(ports, { file, cwd: location.cwd });
    if (desired.ok) return ok(desired.value.desired.nodes);
  }
  return ok([]);
}

/** Finds the most recent operation that read a manifest. */
export async function lastManifest(store: StateStore): Promise<{
  path: string;
  sha256: string;
  image?: string;
  savedCopy: string | null;
  operation: Pick<Operation, 'id' | 'startedAt'>;
} | null> {
  const { findOperations } = await import('../engine/inspect/history.ts');
  const history = await findOperations({ store });
  for (const { operation, inputs } of history.ok ? history.value.operations : []) {
    if (operation.manifest !== null) return { ...operation.manifest, savedCopy: inputs, operation };
  }
  return null;
}

/** Every node of a group inherits the same entries. */
function distinctHosts(nodes: readonly ResolvedNode[]): readonly LabHost[] {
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

type ShareProblem = (rule: string) => Failed;

/** Makes the host path of every share absolute. A private checkout is always on the manifest's machine. */
async function withAbsoluteShares(
  manifests: ManifestFiles,
  desired: ResolvedLab,
  expand: (path: string, refuse: ShareProblem, isPrivate: boolean) => Result<string> | Promise<Result<string>>,
): Promise<Result<ResolvedLab>> {
  const nodes: ResolvedNode[] = [];
  for (const node of desired.nodes) {
    const refuse = (path: string, rule: string): Failed => {
      const about = { at: node.at, subject: node.spec.name, variable: 'vm_shares', shown: JSON.stringify(path) };
      return fail(failure('bad_path', { ...about, rule }));
    };
    const [shares, checkouts]: [ShareSpec[], Checkout[]] = [[], []];
    for (const share of [...node.spec.shares, ...knownCheckouts(node.spec)]) {
      const isShare = 'readonly' in share;
      const host = isAbsolute(share.host)
        ? ok(resolve(share.host))
        : await expand(share.host, (rule) => refuse(share.host, rule), !isShare);
      if (!host.ok) return host;
      // Recovery reads the path back from the saved inputs, so it must be valid in a manifest.
      if (!isFilePath(host.value))
        return refuse(host.value, 'the path contains a control character or template markup; rename the directory');
      const path = isShare ? host.value : (await manifests.inspectShare(host.value, [])).realPath;
      const placed = { host: path, ...(share.samePath !== undefined && { samePath: path }) };
      if (isShare) shares.push({ ...share, ...placed });
      else checkouts.push({ ...share, ...placed });
    }
    nodes.push({ ...node, spec: { ...node.spec, shares, ...(checkouts.length > 0 && { checkouts }) } });
  }
  return ok({ ...desired, nodes });
}

/** `folder` is the manifest's directory, or null if that was deleted. */
async function expandOnHost(manifests: ManifestFiles, path: string, folder: string | null): Promise<Result<string>> {
  const expanded = await manifests.expandPath(path, folder);
  return expanded === null ? fail(failure('working_directory_gone', { wanted: path })) : ok(expanded);
}

function expandOnServer({ name, home }: ShareServer, path: string, refuse: ShareProblem): Result<string> {
  if (path === '~' || path.startsWith('~/')) return ok(home === null ? path : resolve(home, `.${path.slice(1)}`));
  return refuse(
    `a share of this lab is a directory on ${name}, so its path must be absolute or start with ~/. To send a checkout from this machine, add private: true. For other files, use a copy step`,
  );
}

/** See `lastManifestPath`. */
export async function findManifestPath(context: OperationContext): Promise<Result<ManifestOptions>> {
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const image = (await lastManifest(ports.value.store))?.image;
  const file = await lastManifestPath(ports.value, context.cwd, context.selected?.project);
  return ok({ file, ...(image !== undefined && { image }) });
}
