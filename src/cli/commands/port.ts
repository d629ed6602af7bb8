// `port` and `tunnel`, which lead to the forwarded ports of nodes.
import type { OpenTunnel } from '../../api/context.ts';
import { operations, type ResultOf } from '../../api/operations.ts';
import { exitCodes } from '../../core/errors/classes.ts';
import { managementAddress } from '../../core/spec/spec.ts';
import { success } from '../../ui/outcomes.ts';
import type { Command } from '../command.ts';
import { nodeArgument, nodesArgument, selectedNodes } from '../options.ts';

export const portCommand: Command = {
  name: 'port',
  summary: 'Print the host port of a forwarded guest port',
  details:
    'Without a guest port, lists the forwards of the node, including those of vm_auto_ports. A stopped node shows the ports of its next start.',
  arguments: [
    { ...nodeArgument, required: false, description: 'Node name (default: the control node)' },
    { name: 'guest-port', required: false, variadic: false, description: 'Port in the guest: 5432 or 5353/udp' },
  ],
  options: [],
  examples: ['paddock port 8080', 'paddock port db 5432', 'paddock port db 5353/udp', 'paddock port db --json'],
  async run(invocation) {
    const words = invocation.arguments;
    const isPortAlone = words.length === 1 && /^\d+(?:\/|$)/u.test(words[0] ?? '');
    const [node = null, guestPort] = isPortAlone ? [null, words[0]] : words;
    if (guestPort === undefined) {
      const listed = await operations.forwards({ node }, invocation);
      return listed.ok ? success({ json: listed.value, text: forwardsText(listed.value) }) : listed;
    }
    const found = await operations.port({ node, guestPort }, invocation);
    return found.ok ? success({ json: found.value, text: String(found.value.hostPort) }) : found;
  },
};

export const tunnelCommand: Command = {
  name: 'tunnel',
  summary: "Bring a remote lab's port forwards to this machine",
  details: 'Listens on 127.0.0.1 until you press Ctrl-C, and reconnects. Carries only TCP.',
  arguments: [nodesArgument],
  options: [],
  examples: ['paddock tunnel', 'paddock tunnel db --json'],
  async run(invocation) {
    const { streamRecord, streamWhile } = await import('../streaming.ts');
    const describe = (tunnel: OpenTunnel): string =>
      streamRecord(invocation.global.format, {
        json: tunnel,
        text: `${tunnel.node}: ${tunnel.guestPort}/tcp -> 127.0.0.1:${tunnel.localPort}`,
      });
    const request = { nodes: selectedNodes(invocation) };
    return streamWhile(
      (print) => operations.tunnel(request, { ...invocation, onTunnel: (tunnel) => print(describe(tunnel)) }),
      exitCodes.cancelled,
    );
  },
};

function forwardsText({ node, forwards }: ResultOf<'forwards'>): string {
  const lines = forwards.map(({ hostAddress, hostPort, guestAddress, guestPort, protocol, session }) => {
    const prefix = guestAddress === managementAddress || session ? '' : `${guestAddress}:`;
    return `${prefix}${guestPort}/${protocol} -> ${hostAddress}:${hostPort ?? 'auto'}${session ? ' (automatic)' : ''}`;
  });
  return lines.length === 0 ? `node ${node} has no port forwards` : lines.join('\n');
}
