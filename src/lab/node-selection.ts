// Resolves the node and group names of a request. Unknown names and an unusable lab are left for the engine to report.
import type { NodeName } from '../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { expandGroups, findGroup } from '../core/manifest/groups.ts';
import { existingNodeNames, restrictGroups } from '../core/state/groups.ts';
import { type OperationContext, withPorts } from './context.ts';
import type { LabPorts } from './environment.ts';
import type { LabGroups } from './groups.ts';

export interface NodesRequest {
  /** Node or group names. Null or absent for all nodes. */
  readonly nodes?: readonly string[] | null | undefined;
}

interface NameQuery {
  readonly name: string;
  /** The name may also be a destroyed node with a retained disk. */
  readonly ownsDisk?: boolean;
}

/** Replaces each group with its members. Returns null for all nodes. */
export async function selectNodes(
  { nodes = null }: NodesRequest,
  context: OperationContext,
): Promise<Result<readonly string[] | null>> {
  if (nodes === null) return ok(null);
  const lab = await readGroups(nodes, context);
  if (!lab.ok) return lab;
  if (lab.value === null) return ok(nodes);
  const { state, groups } = lab.value;
  const expanded = expandGroups(nodes, restrictGroups(groups, existingNodeNames(state)), state);
  return expanded.ok ? ok(expanded.value ?? nodes) : expanded;
}

/** Runs an operation on the selected nodes. */
export async function withScope<T>(
  request: NodesRequest,
  context: OperationContext,
  run: (ports: LabPorts, scope: readonly string[] | null) => Promise<Result<T>>,
): Promise<Result<T>> {
  const scope = await selectNodes(request, context);
  return scope.ok ? withPorts(context, (ports) => run(ports, scope.value)) : scope;
}

/** Returns the members of a group, which are never empty, or null if the name is not a group. */
export async function groupMembers(
  { name, ownsDisk = false }: NameQuery,
  context: OperationContext,
): Promise<Result<readonly NodeName[] | null>> {
  const lab = await readGroups([name], context);
  if (!lab.ok) return lab;
  if (lab.value === null) return ok(null);
  const { state, groups } = lab.value;
  const diskOwners = ownsDisk ? state.retained.map(({ node }) => node) : [];
  return findGroup(name, restrictGroups(groups, [...existingNodeNames(state), ...diskOwners]), state);
}

/** Resolves the name for a command that acts on one node. A group must have one member. */
export async function selectNode(
  query: NameQuery & { readonly command: string },
  context: OperationContext,
): Promise<Result<string>> {
  const members = await groupMembers(query, context);
  if (!members.ok) return members;
  if (members.value === null) return ok(query.name);
  const [node] = members.value;
  if (node !== undefined && members.value.length === 1) return ok(node);
  return fail(failure('group_ambiguous', { group: query.name, members: members.value, command: query.command }));
}

/** Like `selectNode`, for a command that has a default node. */
export function selectOptionalNode(
  name: string | null,
  command: string,
  context: OperationContext,
): Promise<Result<string | null>> {
  return name === null ? Promise.resolve(ok(null)) : selectNode({ name, command }, context);
}

export async function listGroups(
  context: OperationContext,
): Promise<Result<readonly { readonly name: string; readonly nodes: readonly string[] }[]>> {
  const lab = await readGroups(null, context);
  if (!lab.ok) return lab;
  if (lab.value === null) {
    const readable = await listNodeNames(context);
    return readable.ok ? ok([]) : readable;
  }
  const members = restrictGroups(lab.value.groups, existingNodeNames(lab.value.state));
  return ok([...members].map(([name, nodes]) => ({ name, nodes })).filter(({ nodes }) => nodes.length > 0));
}

export async function listNodeNames(context: OperationContext): Promise<Result<readonly string[]>> {
  const ports = context.readOnlyPorts();
  const state = ports.ok ? await ports.value.store.read() : ports;
  return state.ok ? ok(Object.keys(state.value?.nodes ?? {})) : state;
}

async function readGroups(
  names: readonly string[] | null,
  { readOnlyPorts, cwd }: OperationContext,
): Promise<Result<LabGroups | null>> {
  const ports = readOnlyPorts();
  if (!ports.ok) return ports;
  const { readLabGroups } = await import('./groups.ts');
  return readLabGroups(ports.value, { names, cwd });
}
