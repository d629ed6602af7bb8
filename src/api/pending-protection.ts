// Reads the `vm_protect` and `persistent` settings that the lab's manifest has gained since the last `up`.
import { isDeepStrictEqual } from 'node:util';
import type { NodeName } from '../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import type { LoadedManifest } from '../core/manifest/loaded.ts';
import { type NodeDisks, withPersistenceOf } from '../core/state/disks.ts';
import type { OperationContext } from './context.ts';
import type { LabPorts } from './environment.ts';
import { isAbsentManifest, lastManifest, loadManifest } from './manifest.ts';
import { firstManifest } from './selection/project.ts';
import { isInPlace, readLabs } from './selection/records.ts';

interface Query {
  readonly scope: readonly string[] | null;
  readonly context: Pick<OperationContext, 'cwd' | 'env' | 'selected'>;
}

interface PendingProtection {
  readonly manifestNodes: readonly NodeDisks[];
  readonly protectedNodes: readonly NodeName[];
}

/** Fails if the manifest is invalid, unless no selected node has data. A lab without a manifest has nothing pending. */
export async function readPendingProtection(
  ports: LabPorts,
  { scope, context }: Query,
): Promise<Result<PendingProtection>> {
  const none = ok({ manifestNodes: [], protectedNodes: [] });
  const state = await ports.store.read();
  if (!state.ok || state.value === null) return none;
  const { nodes, events } = state.value;
  const selected = Object.values(nodes).filter(({ name }) => scope?.includes(name) ?? true);
  const names = selected.filter(({ phase }) => phase === 'committed').map(({ name }) => name);
  if (names.length === 0) return none;
  const last = await lastManifest(ports.store);
  const manifest = await loadOwnManifest(ports, last?.path ?? null, context);
  if (manifest === null) return none;
  if (!manifest.ok) return manifest;
  // `unprotect` overrides the manifest until a manifest is applied again. Not every operation records an event.
  const { id, startedAt = '' } = last?.operation ?? {};
  const later = events.slice(events.findLastIndex(({ operationId }) => operationId === id) + 1);
  const lifted = later.filter(({ kind, at }) => kind === 'node.unprotected' && at >= startedAt);
  const wanted = manifest.value.desired.nodes.filter(({ spec }) => names.includes(spec.name));
  const guarded = wanted.filter(({ spec, protect }) => protect && !lifted.some(({ node }) => node === spec.name));
  return ok({ manifestNodes: wanted.map(({ spec }) => spec), protectedNodes: guarded.map(({ spec }) => spec.name) });
}

/** For a `recreate` from the applied specs, which would overlook the pending settings of a manifest given with `-f`. */
export async function requireNothingPending(ports: LabPorts, query: Query): Promise<Result<unknown>> {
  const pending = await readPendingProtection(ports, query);
  if (!pending.ok) return pending;
  const state = await ports.store.read();
  if (!state.ok || state.value === null) return state;
  const { manifestNodes, protectedNodes: nodes } = pending.value;
  if (nodes.length > 0) return fail(failure('node_protected', { nodes, command: 'recreate' }));
  if (isDeepStrictEqual(withPersistenceOf(state.value, manifestNodes).nodes, state.value.nodes)) return pending;
  const problem = "the lab's manifest has persistent disks that up has not applied; pass that manifest with -f FILE";
  return fail(failure('usage_error', { problem }));
}

/** The manifest that last changed the lab. A copy has none and a project can move, so its project's manifest follows. */
async function loadOwnManifest(
  ports: LabPorts,
  last: string | null,
  context: Query['context'],
): Promise<Result<LoadedManifest> | null> {
  if (last === '-') return null;
  // A server does not know how its client has selected the lab.
  const others = ports.client === undefined ? await projectManifests(last, context) : [null];
  for (const file of last === null ? others : [last, ...others]) {
    const loaded = await loadManifest(ports, { file, cwd: context.cwd });
    if (loaded.ok || !loaded.failures.every(isAbsentManifest)) return loaded;
  }
  return null;
}

/** Null stands for the default search, whose result can belong to another lab. */
async function projectManifests(
  last: string | null,
  { selected, env }: Query['context'],
): Promise<readonly (string | null)[]> {
  if (selected === undefined || selected.selectedBy === 'directory') return [null];
  const { name, project } = selected;
  // Without a recorded project, the working directory may be where the manifest has moved.
  if (project === null || !isInPlace(selected)) return last === null ? [] : [null];
  const labs = await readLabs(env);
  if (last === null && labs.ok && labs.value.mainOf(project)?.name !== name) return [];
  const manifest = await firstManifest([project]);
  return manifest === null ? [] : [manifest];
}
