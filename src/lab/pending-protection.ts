// Reads the `vm_protect` and `persistent` settings that the lab's manifest has gained since the last `up`.
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { isAtOrBelow } from '../core/base/paths.ts';
import type { NodeName } from '../core/base/primitives.ts';
import { fail, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import type { LoadedManifest } from '../core/manifest/loaded.ts';
import { type NodeDisks, withPersistenceOf } from '../core/state/disks.ts';
import { directories } from './compose.ts';
import type { OperationContext } from './context.ts';
import type { LabPorts } from './environment.ts';
import { isAbsentManifest, lastManifest, loadManifest } from './manifest.ts';
import { findCheckout, firstManifest, isInPlace, readLabs } from './selection/selection.ts';

interface Query {
  readonly scope: readonly string[] | null;
  readonly context: Pick<OperationContext, 'cwd' | 'env' | 'selected'>;
  /** The manifest that the command applies. The plan checks that one. */
  readonly applied?: LoadedManifest | undefined;
}

interface PendingProtection {
  readonly manifestNodes: readonly NodeDisks[];
  readonly protectedNodes: readonly NodeName[];
}

/** Fails if the manifest is invalid, unless no selected node has data. A lab without a manifest has nothing pending. */
export async function readPendingProtection(
  ports: LabPorts,
  { scope, context, applied }: Query,
): Promise<Result<PendingProtection>> {
  const none = ok({ manifestNodes: [], protectedNodes: [] });
  const state = await ports.store.read();
  if (!state.ok || state.value === null) return none;
  const { nodes, events } = state.value;
  const selected = Object.values(nodes).filter(({ name }) => scope?.includes(name) ?? true);
  const names = selected.filter(({ phase }) => phase === 'committed').map(({ name }) => name);
  if (names.length === 0) return none;
  const last = await lastManifest(ports.store);
  const manifests: LoadedManifest[] = [];
  for (const loaded of await loadOwnManifests(ports, last?.path ?? null, context)) {
    // `recreate -f` is a way around a manifest that is invalid.
    if (!loaded.ok && applied === undefined) return loaded;
    if (loaded.ok && !isDeepStrictEqual(loaded.value.source, applied?.source)) manifests.push(loaded.value);
  }
  // `unprotect` overrides the manifest until a manifest is applied again. Not every operation records an event.
  const { id, startedAt = '' } = last?.operation ?? {};
  const later = events.slice(events.findLastIndex(({ operationId }) => operationId === id) + 1);
  const lifted = later.filter(({ kind, at }) => kind === 'node.unprotected' && at >= startedAt);
  const wanted = manifests.flatMap(({ desired }) => desired.nodes).filter(({ spec }) => names.includes(spec.name));
  const guarded = wanted.filter(({ spec, protect }) => protect && !lifted.some(({ node }) => node === spec.name));
  return ok({
    manifestNodes: wanted.map(({ spec }) => spec),
    protectedNodes: [...new Set(guarded.map(({ spec }) => spec.name))],
  });
}

/** For a `recreate` from the applied specs or from another manifest, which would overlook the pending settings. */
export async function requireNothingPending(ports: LabPorts, query: Query): Promise<Result<unknown>> {
  const pending = await readPendingProtection(ports, query);
  if (!pending.ok) return pending;
  const state = await ports.store.read();
  if (!state.ok || state.value === null) return state;
  const { manifestNodes, protectedNodes } = pending.value;
  const own = query.applied?.desired.nodes ?? [];
  const nodes = protectedNodes.filter((name) => !own.some((node) => node.spec.name === name && node.removesProtection));
  if (nodes.length > 0) return fail(failure('node_protected', { nodes, command: 'recreate' }));
  const planned = withPersistenceOf(
    state.value,
    own.map(({ spec }) => spec),
  );
  if (isDeepStrictEqual(withPersistenceOf(planned, manifestNodes).nodes, planned.nodes)) return pending;
  return usageError("the lab's manifest has persistent disks that up has not applied; pass that manifest with -f FILE");
}

/** The manifest that last changed the lab. Unless that is a file of the lab's project, the project's manifest follows. */
async function loadOwnManifests(
  ports: LabPorts,
  last: string | null,
  context: Query['context'],
): Promise<readonly Result<LoadedManifest>[]> {
  if (last === '-') return [];
  const load = async (file: string | null): Promise<readonly Result<LoadedManifest>[]> => {
    const loaded = await loadManifest(ports, { file, cwd: context.cwd });
    return loaded.ok || !loaded.failures.every(isAbsentManifest) ? [loaded] : [];
  };
  const applied = last === null ? [] : await load(last);
  if (last !== null && applied.length > 0 && !isElsewhere(last, context)) return applied;
  // A server does not know how its client has selected the lab.
  const isRemote = ports.client !== undefined;
  const isGone = applied.length === 0 && (last !== null || isRemote);
  const others = isRemote ? (isGone ? [null] : []) : await projectManifests(isGone, context);
  return [...applied, ...(await Promise.all(others.map(load))).flat()];
}

/** Whether the file is outside the lab's project, or in another checkout below it. */
function isElsewhere(file: string, { selected, env }: Query['context']): boolean {
  const project = selected?.project ?? null;
  if (project === null) return false;
  const directory = directories.realPath(dirname(file));
  return (
    !isAtOrBelow(directory, project) || findCheckout({ env, cwd: directory }) !== findCheckout({ env, cwd: project })
  );
}

/**
 * A project's manifest describes its main lab, and may describe a lab whose own manifest `isGone`. Null stands for the
 * default search, whose result can belong to another lab.
 */
async function projectManifests(
  isGone: boolean,
  { selected, env }: Query['context'],
): Promise<readonly (string | null)[]> {
  if (selected === undefined || selected.selectedBy === 'directory') return [null];
  const { name, project } = selected;
  // Without a recorded project, the working directory may be where the manifest has moved.
  if (project === null || !isInPlace(selected)) return isGone ? [null] : [];
  const labs = await readLabs(env);
  if (!isGone && labs.ok && labs.value.mainOf(project)?.name !== name) return [];
  const manifest = await firstManifest([project]);
  return manifest === null ? [] : [manifest];
}

/** An invalid manifest protects no node, because it must not keep a user from repairing a lab. */
export async function protectedByManifest(ports: LabPorts, context: OperationContext): Promise<readonly string[]> {
  const pending = await readPendingProtection(ports, { scope: null, context });
  return pending.ok ? pending.value.protectedNodes : [];
}
