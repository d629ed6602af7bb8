// Inventory groups as node selectors.
import type { NodeName } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import { ok, type Result, usageError } from '../errors/result.ts';
import { existingNodeNames, type GroupMembers } from '../state/groups.ts';
import type { LabState } from '../state/model.ts';
import type { Manifest } from './inventory.ts';
import type { ResolvedNode } from './model.ts';

/**
 * Replaces each group name in `scope` with the group's nodes. A node in the manifest or in the state takes
 * precedence over a group of the same name. Other names are kept for the command to validate.
 */
export function expandGroups(
  scope: readonly string[] | null,
  groups: GroupMembers,
  state: LabState | null,
): Result<readonly string[] | null> {
  if (scope === null) return ok(null);
  const names: string[] = [];
  const members = new Set<string>();
  for (const name of scope) {
    const group = findGroup(name, groups, state);
    if (!group.ok) return group;
    if (group.value === null) names.push(name);
    for (const member of group.value ?? []) members.add(member);
  }
  return ok([...names, ...[...members].filter((name) => !names.includes(name))]);
}

/**
 * Returns the nodes of the group, or null if `name` is a node or is unknown. Fails for an empty group, because an empty
 * selection would stand for all nodes.
 */
export function findGroup(
  name: string,
  groups: GroupMembers,
  state: LabState | null,
): Result<readonly NodeName[] | null> {
  const members = groups.get(name);
  const nodes: readonly string[] = [...existingNodeNames(state), ...(groups.get('all') ?? [])];
  if (members === undefined || nodes.includes(name)) return ok(null);
  if (members.length > 0) return ok(members);
  return usageError(`group ${name} has no nodes; select another group or a node`);
}

export function groupMembers({ groups, hosts }: Manifest, nodes: readonly ResolvedNode[]): GroupMembers {
  const members = new Map<string, NodeName[]>([...groups.keys()].sort(compareText).map((name) => [name, []]));
  const groupsByHost = new Map(nodes.map(({ hostKey }) => [hostKey, new Set<string>()]));
  for (const { key, group } of hosts) groupsByHost.get(key)?.add(group);
  for (const { hostKey, spec } of nodes) {
    const memberships = groupsByHost.get(hostKey) ?? new Set();
    // Iteration also visits the parents that are added to the set.
    for (const name of memberships) {
      members.get(name)?.push(spec.name);
      for (const parent of groups.get(name)?.parents ?? []) memberships.add(parent);
    }
  }
  return members;
}
