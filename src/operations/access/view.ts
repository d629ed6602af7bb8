import { hostsLines, sshErrorStatus } from '../../core/guest/ssh.ts';
import { managementAddress } from '../../core/spec/spec.ts';
import type { OpenTunnel } from '../../lab/context.ts';
import { type Output, success } from '../../ui/outcomes.ts';
import { hostChangeView, keepingLabName } from '../host-change-view.ts';
import { type FailureViews, type Views, withText } from '../render.ts';
import type { ForwardList } from './port.ts';
import { installView, removeView } from './ssh-config-view.ts';

export const views: Views = {
  exec: (result) => ({ kind: 'result', exit: result.exitStatus, json: result, text: '' }),
  async 'exec nodes'(report) {
    const highest = Math.max(0, ...report.nodes.map(({ exitStatus }) => exitStatus ?? sshErrorStatus));
    const { nodesOutcome } = await import('../../ui/node-results.ts');
    return nodesOutcome(report, { text: '', exit: report.status === 'cancelled' ? 130 : highest });
  },
  'run ansible': (result) => ({ kind: 'result', exit: result.exitCode, json: result, text: '' }),
  cp: (copied) => success({ json: { copied }, text: '' }),
  port: withText((result) => ('forwards' in result ? forwardsText(result) : String(result.hostPort))),
  'ssh-config': ({ text, hosts }) =>
    success({
      json: { config: text, hosts: hosts.map(({ names, port, user }) => ({ names, host: '127.0.0.1', port, user })) },
      text: text.replace(/\n$/, ''),
      verbatim: true,
    }),
  'ssh-config install': installView,
  'ssh-config remove': removeView,
  inventory: async (report) => success((await import('./inventory-view.ts')).inventoryOutput(report)),
  hosts: (hosts) => success({ json: { hosts }, text: hostsLines(hosts).join('\n'), verbatim: true }),
  'hosts install': hostChangeView,
  'hosts uninstall': hostChangeView,
};

export const failureViews: FailureViews = { 'hosts install': keepingLabName, 'hosts uninstall': keepingLabName };

export function tunnelOutput(tunnel: OpenTunnel): Output {
  return { json: tunnel, text: `${tunnel.node}: ${tunnel.guestPort}/tcp -> 127.0.0.1:${tunnel.localPort}` };
}

export function proxyOutput({ node, port }: { readonly node: string; readonly port: number }): Output {
  const url = `socks5h://127.0.0.1:${port}`;
  return { json: { url, port, node }, text: `listening on ${url} through ${node}; press Ctrl-C to stop` };
}

function forwardsText({ node, forwards }: ForwardList): string {
  const lines = forwards.map(({ hostAddress, hostPort, guestAddress, guestPort, protocol, session }) => {
    const prefix = guestAddress === managementAddress || session ? '' : `${guestAddress}:`;
    return `${prefix}${guestPort}/${protocol} -> ${hostAddress}:${hostPort ?? 'auto'}${session ? ' (automatic)' : ''}`;
  });
  return lines.length === 0 ? `node ${node} has no port forwards` : lines.join('\n');
}
