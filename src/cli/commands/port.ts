// `port`: prints the host port that leads to a guest port, or lists the forwards of a node.
import { operations, type ResultOf } from '../../api/operations.ts';
import { managementAddress } from '../../core/spec/spec.ts';
import { success } from '../../ui/outcomes.ts';
import type { Command } from '../command.ts';
import { nodeArgument } from '../options.ts';

export const portCommand: Command = {
  name: 'port',
  summary: 'Print the host port of a forwarded guest port',
  details: 'Without a guest port, lists the forwards of the node. A stopped node shows the ports of its next start.',
  arguments: [
    nodeArgument,
    { name: 'guest-port', required: false, variadic: false, description: 'Port in the guest: 5432 or 5353/udp' },
  ],
  options: [],
  examples: ['paddock port db 5432', 'paddock port db 5353/udp', 'paddock port db --json'],
  async run(invocation) {
    const [node = '', guestPort] = invocation.arguments;
    if (guestPort === undefined) {
      const listed = await operations.forwards({ node }, invocation);
      return listed.ok ? success({ json: listed.value, text: forwardsText(listed.value) }) : listed;
    }
    const found = await operations.port({ node, guestPort }, invocation);
    return found.ok ? success({ json: found.value, text: String(found.value.hostPort) }) : found;
  },
};

function forwardsText({ node, forwards }: ResultOf<'forwards'>): string {
  const lines = forwards.map(({ hostAddress, hostPort, guestAddress, guestPort, protocol }) => {
    const prefix = guestAddress === managementAddress ? '' : `${guestAddress}:`;
    return `${prefix}${guestPort}/${protocol} -> ${hostAddress}:${hostPort ?? 'auto'}`;
  });
  return lines.length === 0 ? `node ${node} has no port forwards` : lines.join('\n');
}
