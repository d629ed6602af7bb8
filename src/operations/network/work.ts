import { changeFaults } from '../../engine/network/faults.ts';
import { withPorts } from '../../lab/context.ts';
import { changeHost } from '../../lab/host-change.ts';
import { groupMembers, selectNodes, selectOptionalNode } from '../../lab/node-selection.ts';
import { openAsOwner } from '../../lab/owner.ts';
import { inLab, plain } from '../implement.ts';
import { capture } from './capture.ts';
import { networkStatus, planBridgeInstall, planBridgeUninstall, planConnect, planDisconnect } from './host-network.ts';

export const work = {
  ...inLab({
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
    async 'network status'({ file, user }, context) {
      const location = { file, cwd: context.cwd };
      // A server acts for the account of its client.
      if (context.labOptions === undefined) return withPorts(context, (ports) => networkStatus(ports, location));
      const opened = await openAsOwner({ command: 'network status', file, user }, context);
      return opened.ok ? networkStatus(opened.value.ports, location) : opened;
    },
    'network connect': (request, context) =>
      changeHost({ command: 'network connect', plan: planConnect }, request, context),
    'network disconnect': (request, context) =>
      changeHost({ command: 'network disconnect', plan: planDisconnect }, request, context),
    'network install': (request, context) =>
      changeHost({ command: 'network install', plan: planBridgeInstall }, request, context),
    // A node may start during the prompt.
    'network uninstall': (request, context) =>
      changeHost({ command: 'network uninstall', plan: planBridgeUninstall, rechecks: true }, request, context),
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
