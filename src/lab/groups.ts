// Finds the groups of a lab for the commands that apply no manifest.
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { existingNodeNames, type GroupMembers, isImplicitGroup, recordedGroups } from '../core/state/groups.ts';
import type { LabState } from '../core/state/model.ts';
import { readStateOrLastValid } from '../engine/inspect/orphans.ts';
import type { ReadOnlyPorts } from './environment.ts';
import { lastManifest, loadManifest } from './manifest.ts';

type GroupPorts = Pick<ReadOnlyPorts, 'manifests' | 'client' | 'store'>;

export interface LabGroups {
  readonly state: LabState;
  readonly groups: GroupMembers;
}

interface GroupQuery {
  /** The names to resolve, or null for every group. */
  readonly names: readonly string[] | null;
  readonly cwd: string | null;
}

/**
 * Returns the lab's groups, or null if there is no lab or its state is unreadable. Fails if a name is a group that only
 * the manifest has. The manifest is read only if the state does not explain every name.
 */
export async function readLabGroups(ports: GroupPorts, { names, cwd }: GroupQuery): Promise<Result<LabGroups | null>> {
  const read = await readStateOrLastValid(ports);
  const state = read.ok ? read.value.state : null;
  if (!state?.lab) return ok(null);
  const groups = recordedGroups(state);
  // The commit that applies session options also records any groups. Knowing that saves `exec` from reading the manifest.
  const hasRecord = state.lab.groups !== undefined || Object.values(state.lab.applied).some(({ sessions }) => sessions);
  const known = new Set([...groups.keys(), ...(groups.get('all') ?? []), ...existingNodeNames(state)]);
  for (const { node } of state.retained) known.add(node);
  const unknown = names?.filter((name) => !known.has(name)) ?? [];
  if (names === null ? hasRecord : unknown.length === 0) return ok({ state, groups });

  const manifest = await readManifestGroups(ports, cwd);
  if (manifest === null) return ok({ state, groups });
  // Paddock 0.2 and older recorded no groups, and an interrupted first `up` has not recorded them yet.
  if (!hasRecord && (manifest.isApplied || [...manifest.groups.keys()].every(isImplicitGroup)))
    return ok({ state, groups: manifest.groups });
  const nodes: readonly string[] = manifest.groups.get('all') ?? [];
  const group = unknown.find((name) => manifest.groups.has(name) && !nodes.includes(name));
  if (group === undefined) return ok({ state, groups });
  return fail(failure('group_not_applied', { group, members: manifest.groups.get(group) ?? [] }));
}

/** Reads the manifest that last changed the lab, or else the project's. `isApplied` means that it is unedited. */
async function readManifestGroups(
  ports: GroupPorts,
  cwd: string | null,
): Promise<{ readonly groups: GroupMembers; readonly isApplied: boolean } | null> {
  const last = await lastManifest(ports.store);
  for (const file of last === null || last.path === '-' ? [null] : [last.path, null]) {
    const loaded = await loadManifest(ports, { file, cwd });
    if (!loaded.ok) continue;
    const { groups, source } = loaded.value;
    return { groups, isApplied: source.kind === 'file' && source.sha256 === last?.sha256 };
  }
  return null;
}
