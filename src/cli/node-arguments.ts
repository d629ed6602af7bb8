// Runs a command after resolving the group names among its arguments.
import type { NodeName } from '../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { expandGroups, findGroup } from '../core/manifest/groups.ts';
import { existingNodeNames, restrictGroups } from '../core/state/groups.ts';
import type { ArgumentSpec, Command, Invocation, CommandOutcome, SelectedGroup } from './command.ts';

export async function runCommand(command: Command, invocation: Invocation): Promise<CommandOutcome> {
  const resolved = await resolveNodeArguments(command, invocation);
  const result = resolved.ok ? await command.run(resolved.value) : resolved;
  return 'kind' in result ? result : { kind: 'failed', failures: result.failures, report: null };
}

/**
 * Replaces group names with node names, as the `selects` of the command's argument specifies. Unknown names and an
 * unusable lab are left for the command to report.
 */
async function resolveNodeArguments(command: Command, invocation: Invocation): Promise<Result<Invocation>> {
  const start = command.arguments.findIndex(({ selects }) => selects !== undefined);
  const spec = command.arguments[start];
  // With --all, the first argument of `exec` is the guest command.
  if (spec === undefined || invocation.options['all'] === true) return ok(invocation);
  const words = invocation.arguments.slice(start, spec.variadic ? undefined : start + 1);
  const names = words.flatMap((word) => nameIn(word, spec) ?? []);
  const ports = names.length === 0 ? null : invocation.readOnlyPorts();
  if (ports?.ok !== true) return ok(invocation);
  const { readLabGroups } = await import('../api/groups.ts');
  const lab = await readLabGroups(ports.value, { names, cwd: invocation.cwd });
  if (!lab.ok) return lab;
  if (lab.value === null) return ok(invocation);

  const { state } = lab.value;
  const diskOwners = spec.selects === 'disk owner' ? state.retained.map(({ node }) => node) : [];
  const groups = restrictGroups(lab.value.groups, [...existingNodeNames(state), ...diskOwners]);
  const replaceWith = (resolved: readonly string[]): Result<Invocation> =>
    ok({ ...invocation, arguments: invocation.arguments.toSpliced(start, words.length, ...resolved) });
  if (spec.selects === 'nodes' && spec.variadic) {
    const expanded = expandGroups(names, groups, state);
    return expanded.ok ? replaceWith(expanded.value ?? names) : expanded;
  }
  const resolved: string[] = [];
  for (const word of words) {
    const name = nameIn(word, spec);
    const members = name === null ? ok(null) : findGroup(name, groups, state);
    if (!members.ok) return members;
    if (name === null || members.value === null) {
      resolved.push(word);
      continue;
    }
    const group = { name, nodes: members.value };
    if (spec.selects === 'nodes') return ok({ ...invocation, group });
    const node = onlyMember(group, command.name);
    if (!node.ok) return node;
    resolved.push(node.value + word.slice(name.length));
  }
  return replaceWith(resolved);
}

/** Returns the node of a group for a command that acts on one node. */
export function onlyMember({ name, nodes }: SelectedGroup, command: string): Result<NodeName> {
  const [node] = nodes;
  if (node !== undefined && nodes.length === 1) return ok(node);
  return fail(failure('group_ambiguous', { group: name, members: nodes, command }));
}

/** As in scp, a colon before the first slash of a path ends a name. */
function nameIn(word: string, { selects }: ArgumentSpec): string | null {
  return selects === 'node in path' ? (/^([^/:]+):/u.exec(word)?.[1] ?? null) : word;
}
