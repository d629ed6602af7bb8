// `groups`: lists the inventory groups that select the nodes of a lab.
import { oneLine } from '../../core/base/text.ts';
import { existingNodeNames, restrictGroups } from '../../core/state/groups.ts';
import { type Command, success } from '../command.ts';

export const groupsCommand: Command = {
  name: 'groups',
  summary: 'List the groups of the lab and their nodes',
  details: 'A group can be used in place of a node name. Run up after changing the groups in the manifest.',
  arguments: [],
  options: [],
  examples: ['paddock groups', 'paddock groups --json'],
  async run({ readOnlyPorts, cwd }) {
    const ports = readOnlyPorts();
    if (!ports.ok) return ports;
    const { readLabGroups } = await import('../../api/groups.ts');
    const lab = await readLabGroups(ports.value, { names: null, cwd });
    if (!lab.ok) return lab;
    if (lab.value === null) {
      const state = await ports.value.store.read();
      if (!state.ok) return state;
    }
    const members = lab.value === null ? [] : restrictGroups(lab.value.groups, existingNodeNames(lab.value.state));
    const groups = [...members].map(([name, nodes]) => ({ name, nodes })).filter(({ nodes }) => nodes.length > 0);
    const lines = groups.map(({ name, nodes }) => `${oneLine(name)}: ${nodes.join(' ')}`);
    return success({ document: { groups }, text: lines.length === 0 ? 'the lab has no nodes' : lines.join('\n') });
  },
};
