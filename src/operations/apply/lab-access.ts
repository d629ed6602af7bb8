// The access to the host that a manifest asks for, and the access that one lab already has.
import { parseJson } from '../../core/base/schema.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import {
  accessOfDirectories,
  type HostAccess,
  hostAccessSchema,
  listHostAccess,
} from '../../core/provision/host-access.ts';
import { existingInstances } from '../../core/state/queries.ts';
import { acceptedAccess, directories } from '../../lab/compose.ts';
import type { Env, ReadOnlyPorts } from '../../lab/environment.ts';
import { lastManifest, loadManifest } from '../../lab/manifest.ts';

/** `named` is the path before its links are resolved. */
export type Wanted = HostAccess & { readonly named?: string };

export interface LabAccess {
  readonly exists: boolean;
  /** The shares and the private checkouts of its nodes. */
  readonly attached: readonly HostAccess[];
  /** Null unless a guest could write the project when the lab last applied a manifest. */
  readonly recorded: readonly HostAccess[] | null;
}

type ManifestPorts = Pick<ReadOnlyPorts, 'manifests' | 'routing'>;

export async function resolveAccess(
  ports: ManifestPorts,
  manifest: LoadedManifest,
  env: Env,
): Promise<readonly Wanted[]> {
  const resolve = async (access: HostAccess): Promise<Wanted> => {
    if (access.kind !== 'file' && access.kind !== 'playbook') return access;
    const named = (await ports.manifests.expandPath(access.value, manifest.inventory.directory)) ?? access.value;
    return { ...access, named, value: directories.realPath(named) };
  };
  return Promise.all(listHostAccess(manifest.desired, env, ports.routing.addresses()).map(resolve));
}

/** A state that cannot be read has no nodes here. The command itself reports that. */
export async function readLabAccess(ports: Pick<ReadOnlyPorts, 'store' | 'layout'>): Promise<Result<LabAccess>> {
  const [read, stored] = await Promise.all([ports.store.read(), acceptedAccess.read(ports.layout.home)]);
  if (!stored.ok) return stored;
  const state = read.ok ? read.value : null;
  return ok({
    exists: Boolean(state?.lab),
    attached: (state === null ? [] : existingInstances(state)).flatMap(({ spec }) => accessOfDirectories(spec)),
    recorded: hostAccessSchema.array().safeParse(parseJson(stored.value ?? '')).data ?? null,
  });
}

/** A lab without a record has accepted the manifest that it last applied. */
export async function acceptedByLab(
  ports: ManifestPorts & Pick<ReadOnlyPorts, 'store'>,
  { attached, recorded }: LabAccess,
  env: Env,
): Promise<readonly HostAccess[]> {
  if (recorded !== null) return [...attached, ...recorded];
  const file = (await lastManifest(ports.store))?.savedCopy ?? null;
  const saved = file === null ? null : await loadManifest(ports, { file, cwd: null });
  return saved?.ok === true ? [...attached, ...(await resolveAccess(ports, saved.value, env))] : attached;
}
