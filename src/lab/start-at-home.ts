// Decides whether a session may start in the guest's home directory, when no `workdir` share contains the caller.
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { NodeName } from '../core/base/primitives.ts';
import { knownCheckouts } from '../core/checkouts/model.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { findWorkdirShare, type WorkdirShare } from '../core/guest/workdir.ts';
import { isWorkdir } from '../core/spec/sessions.ts';
import { type Warning, warning } from '../core/warnings/catalog.ts';
import { directories } from './compose.ts';
import type { OperationContext } from './context.ts';
import type { ReadOnlyPorts } from './environment.ts';
import { lastManifest, lastManifestPath, loadManifest } from './manifest.ts';
import { firstManifest } from './selection/selection.ts';

type Share = Pick<WorkdirShare, 'host' | 'guest'>;

/** No host path contains a link. */
interface Session {
  readonly node: NodeName;
  /** The `workdir` shares that the node has. */
  readonly workdirs: readonly WorkdirShare[];
  /** The caller's working directory. */
  readonly directory: string;
}

/**
 * Fails if the caller is in the lab's project, and the node's shares lead to other directories than the project's
 * manifest names. Otherwise returns the warning for a caller who may expect a work directory.
 */
export async function checkStartAtHome(session: Session, context: OperationContext): Promise<Result<Warning | null>> {
  const { node, workdirs, directory } = session;
  const { selected } = context;
  // The shares of a remote lab are directories of the server.
  if (selected === undefined || selected.remote !== undefined) return ok(null);
  if (workdirs.length === 0 && !(await mayHaveWorkdir(selected.manifest))) return ok(null);
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const ancestors = directories.ancestorsOf(directory);
  const outside = warning('session_starts_at_home', { node, isApplied: true });
  const { project } = selected;
  // Nothing shows that the caller's project owns a lab that was selected by its directory, so the session is allowed.
  if (project === null) {
    const wanted = await wantedShares(ports.value, await firstManifest(ancestors), session);
    return ok(wanted.length === 0 ? null : outside);
  }
  if (!ancestors.includes(directories.realPath(project))) return ok(null);

  const manifest = await manifestOfProject(ports.value, project);
  const wanted = await wantedShares(ports.value, manifest, session);
  if (workdirs.length === 0)
    return ok(wanted.length === 0 ? null : warning('session_starts_at_home', { node, isApplied: false }));
  const stale = findStaleShare(session, wanted);
  if (stale === null) return ok(outside);
  // A suggestion names the last applied manifest by default, which may be that of the other directory.
  const suggested = await lastManifestPath(ports.value, context.cwd, project);
  const file = manifest === null || suggested === null ? [] : ['-f', manifest];
  const isPrivate = workdirs.some(({ guest, tag }) => guest === stale.guest && tag === null);
  const next = [[...(isPrivate ? ['up'] : ['reload', '--shares']), ...file, node]];
  return fail({ ...failure('share_not_mounted', { node, ...stale, next }), left: 'nothing' });
}

function findStaleShare(
  { workdirs, directory }: Session,
  wanted: readonly Share[],
): { readonly guest: string; readonly problem: string } | null {
  for (const { host, guest } of workdirs) {
    if (!existsSync(host)) return { guest, problem: `${host} no longer exists` };
    const replacement = wanted.find((share) => share.guest === guest && share.host !== host);
    if (replacement !== undefined) return { guest, problem: `the node has ${host} instead of ${replacement.host}` };
  }
  const enclosing = findWorkdirShare(wanted, directory);
  if (enclosing === undefined) return null;
  return { guest: enclosing.guest, problem: `the node does not have ${enclosing.host} as a work directory` };
}

/** Spares the sessions of every other lab from parsing their manifest. */
async function mayHaveWorkdir(manifest: string | null): Promise<boolean> {
  return manifest !== null && (await readFile(manifest, 'utf8').catch(() => '')).includes('workdir');
}

/** Prefers the file name that was last applied, because a project can have several manifests. */
async function manifestOfProject({ store }: ReadOnlyPorts, project: string): Promise<string | null> {
  const last = await lastManifest(store);
  const sameName = last === null ? null : join(project, basename(last.path));
  return sameName !== null && existsSync(sameName) ? sameName : firstManifest([project]);
}

/** The node's `workdir` shares in a manifest. A broken manifest has none, because a session does not depend on it. */
async function wantedShares(
  ports: ReadOnlyPorts,
  file: string | null,
  { node, directory }: Session,
): Promise<readonly Share[]> {
  const loaded = file === null ? null : await loadManifest(ports, { file, cwd: directory });
  const desired = loaded?.ok === true ? loaded.value.desired.nodes.find(({ spec }) => spec.name === node) : undefined;
  if (desired === undefined) return [];
  return [...desired.spec.shares, ...knownCheckouts(desired.spec)]
    .filter(({ guest }) => isWorkdir(desired, guest))
    .map(({ host, guest }) => ({ host: directories.realPath(host), guest }));
}
