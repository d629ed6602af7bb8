import { changeFaults } from '../../engine/network/faults.ts';
import { withPorts } from '../../lab/context.ts';
import { groupMembers, selectNodes, selectOptionalNode } from '../../lab/node-selection.ts';
import { inLab, plain } from '../implement.ts';
import { capture } from './capture.ts';
import { networkStatus } from './host-network.ts';

export const work = {
  ...inLab({
    'network status': (ports, { file }, { cwd }) => networkStatus(ports, { file, cwd }),
    async 'network partition'(ports, { scope, signal, ...request }, context) {
      const names = request.from.flatMap((each) => each.split(','));
      const from = await selectNodes({ nodes: names.length === 0 ? null : names }, context);
      if (!from.ok) return from;
      return changeFaults(ports, { ...request, kind: 'partition', nodes: scope ?? [], from: from.value }, signal);
    },
    async 'network delay'(ports, { node, signal, ...request }, context) {
      const members = await groupMembers({ name: node }, context);
      if (!members.ok) return members;
      return changeFaults(ports, { ...request, kind: 'delay', nodes: members.value ?? [node] }, signal);
    },
    'network heal': (ports, { scope, network, signal }) =>
      changeFaults(ports, { kind: 'heal', nodes: scope, network }, signal),
  }),
  ...plain({
    /** Writes the pcap stream to `context.onCapture`. It may take the lock, so it reads the state afresh. */
    async 'network capture'(request, context) {
      const node = await selectOptionalNode(request.node, 'network capture', context);
      if (!node.ok) return node;
      const { signal, onCapture: write = () => Promise.resolve(false) } = context;
      return withPorts(context, (ports) =>
        capture(ports, { node: node.value, network: request.network, signal, write }),
      );
    },
  }),
};
