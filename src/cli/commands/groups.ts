// `groups`: lists the inventory groups that select the nodes of a lab.
import { operations } from '../../api/operations.ts';
import { oneLine } from '../../core/base/text.ts';
import { success } from '../../ui/outcomes.ts';
import type { Command } from '../command.ts';

export const groupsCommand: Command = {
  name: 'groups',
  summary: 'List the groups of the lab and their nodes',
  details: 'A group can be used in place of a node name. Run up after changing the groups in the manifest.',
  arguments: [],
  options: [],
  examples: ['paddock groups', 'paddock groups --json'],
  async run(invocation) {
    const listed = await operations.groups({}, invocation);
    if (!listed.ok) return listed;
    const groups = listed.value;
    const lines = groups.map(({ name, nodes }) => `${oneLine(name)}: ${nodes.join(' ')}`);
    return success({ json: { groups }, text: lines.length === 0 ? 'the lab has no nodes' : lines.join('\n') });
  },
};
