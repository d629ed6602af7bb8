// Errors for invalid node and group arguments.
import type { NodeName } from '../base/primitives.ts';
import { defineError, type NextCommand } from './classes.ts';
import { didYouMean } from './hints.ts';

export const nodeSelectionTexts = {
  whole_only: defineError<{ command: string; option: string | null }>({
    class: 'usage',
    message: (f) =>
      `${f.command}${f.option === null ? '' : ` ${f.option}`} applies to the whole lab and takes no node names`,
    explanation: 'The command or option applies to the whole lab and takes no node names.',
  }),
  node_name_empty: defineError<{ known: readonly string[] }>({
    class: 'usage',
    message: (f) =>
      `a node name is empty. Specify a name such as ${f.known[0] ?? 'node-1'}, or omit the argument to select all nodes`,
    explanation: 'A node argument is empty. Check for an unset shell variable.',
  }),
  node_pattern: defineError<{ name: string }>({
    class: 'usage',
    message: (f) => `${JSON.stringify(f.name)} is a pattern. Specify full node names, for example node-1 node-2`,
    explanation: 'A node argument is a pattern. Use full node names.',
  }),
  node_repeated: defineError<{ name: string }>({
    class: 'usage',
    message: (f) => `node ${f.name} is listed twice. List each node once`,
    explanation: 'A node is listed twice on the command line. List it once.',
  }),
  node_skipped: defineError<{ name: string }>({
    class: 'usage',
    message: (f) => `node ${f.name}: vm_skip is true, so Paddock does not manage it`,
    explanation: 'The selected host is skipped, so Paddock does not manage it. Set vm_skip: false to make it a node.',
  }),
  unknown_node: defineError<{ name: string; nearest: string | null; asGuestCommand?: NextCommand }>({
    class: 'usage',
    message: (f) =>
      `unknown node ${JSON.stringify(f.name)}${f.asGuestCommand === undefined ? didYouMean(f.nearest) : '. If it is a command, -- is missing before it'}`,
    next: (f) => (f.asGuestCommand === undefined ? [] : [f.asGuestCommand]),
    explanation:
      'No node or group has the given name. Check its spelling and the selected lab, or run up to record a new group.',
    commands: ['status', 'groups'],
  }),
  group_ambiguous: defineError<{ group: string; members: readonly NodeName[]; command: string }>({
    class: 'usage',
    message: (f) =>
      `${f.command} takes one node, but group ${f.group} has ${f.members.length}. Specify one of ${f.members.join(', ')}`,
    explanation: 'The command acts on one node, and the group has several. Specify one of its nodes.',
    commands: ['groups'],
  }),
  /** `members` are the group's nodes in the manifest. */
  group_not_applied: defineError<{ group: string; members: readonly NodeName[] }>({
    class: 'usage',
    message: (f) =>
      `group ${f.group} is in the manifest, but the lab has not recorded it. ${f.members.length === 0 ? 'Run' : `Name its nodes (${f.members.join(', ')}), or run`} up to record the groups`,
    next: () => [['up']],
    explanation:
      'The group was added after the last up, or the lab has no recorded groups. Name the nodes, or run up to record the groups.',
    commands: ['up', 'groups'],
  }),
};
