// The inventory groups that a lab records, so that commands can select a group without reading the manifest.
import type { NodeName } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import type { LabRecord, LabState } from './model.ts';

/** The nodes of each group, including those of its child groups, in manifest order. */
export type GroupMembers = ReadonlyMap<string, readonly NodeName[]>;

/** True for the two groups that every inventory has. */
export function isImplicitGroup(name: string): boolean {
  return name === 'all' || name === 'ungrouped';
}

/**
 * Replaces the lab's groups with those of a manifest. An existing node that the manifest omits stays in its groups, as
 * it keeps its applied spec. A lab that has only the implicit groups has no `groups` key.
 */
export function recordGroups(labRecord: LabRecord, state: LabState, wanted: GroupMembers): LabRecord {
  const { groups: recorded = [], ...lab } = labRecord;
  const omitted = existingNodeNames(state).filter((name) => wanted.get('all')?.includes(name) !== true);
  const merged = new Map(wanted);
  for (const { name, nodes } of [...recorded, { name: 'all', nodes: omitted }]) {
    const kept = nodes.filter((node) => omitted.includes(node));
    if (kept.length > 0) merged.set(name, [...new Set([...(merged.get(name) ?? []), ...kept])]);
  }
  if ([...merged.keys()].every(isImplicitGroup)) return lab;
  const groups = [...merged].map(([name, nodes]) => ({ name, nodes }));
  return { ...lab, groups: groups.sort((a, b) => compareText(a.name, b.name)) };
}

/** The lab's groups, including members that are destroyed or not yet created. */
export function recordedGroups({ lab, nodes }: LabState): GroupMembers {
  const groups = lab?.groups ?? [{ name: 'all', nodes: Object.values(nodes).map(({ name }) => name) }];
  return new Map(groups.map((group) => [group.name, group.nodes]));
}

/**
 * Restricts groups to the nodes in `present`. A group with the name of a node is left out even if that node is absent,
 * so that a repeated `destroy NAME` never moves on to the group.
 */
export function restrictGroups(groups: GroupMembers, present: readonly NodeName[]): GroupMembers {
  const nodeNames = new Set<string>([...present, ...(groups.get('all') ?? [])]);
  const restricted = new Map<string, readonly NodeName[]>();
  for (const [name, members] of groups) {
    const nodes = members.filter((node) => present.includes(node));
    if (!nodeNames.has(name)) restricted.set(name, nodes);
  }
  return restricted;
}

export function existingNodeNames(state: LabState | null): readonly NodeName[] {
  const records = Object.values(state?.nodes ?? {});
  return records.filter(({ phase }) => phase !== 'destroyed').map(({ name }) => name);
}
