import { exitCodes } from '../../core/errors/classes.ts';
import type { Result } from '../../core/errors/result.ts';
import { parseCopyRequest } from '../../core/guest/copy.ts';
import type { OpenTunnel } from '../../lab/context.ts';
import { operations } from '../../operations/call.ts';
import { perform } from '../../operations/perform.ts';
import { type Output, success } from '../../ui/outcomes.ts';
import type { CommandResult, HandWritten, Invocation } from '../command.ts';
import { withNodeHint } from '../guest-command.ts';
import { runConsole, runExec, runSsh } from '../sessions.ts';

// `exec` must not wait for the code of the other commands to load.
const loadAnsible = () => import('../ansible.ts');
const loadHostChange = () => import('../host-change.ts');

export const commands: HandWritten = {
  ssh: async (request, invocation) => withNodeHint('ssh', invocation, await runSsh(request, invocation)),
  exec: async (request, invocation) => withNodeHint('exec', invocation, await runExec(request, invocation)),
  'ansible-playbook': async (_request, invocation) => (await loadAnsible()).runAnsible('ansible-playbook', invocation),
  ansible: async (_request, invocation) => (await loadAnsible()).runAnsible('ansible', invocation),
  console: runConsole,
  async cp({ paths, ...options }, invocation) {
    const files = parseCopyRequest(paths);
    if (!files.ok) return files;
    const copied = await operations.cp(
      { ...files.value, ...options, progress: invocation.global.format === 'text' },
      invocation,
    );
    return copied.ok ? success({ json: { copied: copied.value }, text: '' }) : copied;
  },
  port({ node, guestPort }, invocation) {
    if (guestPort !== null) return perform('port', { node, guestPort }, invocation);
    const isPortAlone = /^\d+(?:\/|$)/u.test(node ?? '');
    return isPortAlone ? perform('port', { guestPort: node }, invocation) : perform('forwards', { node }, invocation);
  },
  tunnel: (request, invocation) =>
    serve(invocation, (print) =>
      operations.tunnel(request, { ...invocation, onTunnel: (tunnel) => print(describeTunnel(tunnel)) }),
    ),
  proxy: (request, invocation) =>
    serve(invocation, (print) =>
      operations.proxy(request, { ...invocation, onListening: (proxy) => print(describeProxy(proxy)) }),
    ),
  async 'ssh-config'({ install, remove, config }, invocation) {
    if (!install && !remove) return perform('ssh-config', {}, invocation);
    const { installConfig, removeConfig } = await import('../ssh-config.ts');
    return (install ? installConfig : removeConfig)(config, invocation);
  },
  'hosts install': async (request, invocation) =>
    (await loadHostChange()).changeHost('hosts install', request, invocation),
  'hosts uninstall': async (request, invocation) =>
    (await loadHostChange()).changeHost('hosts uninstall', request, invocation),
};

/** Prints what the operation reports, until Ctrl-C ends it. */
async function serve(
  { global }: Invocation,
  run: (print: (output: Output) => Promise<void>) => Promise<Result<unknown>>,
): Promise<CommandResult> {
  const { streamRecord, streamWhile } = await import('../streaming.ts');
  return streamWhile((print) => run((output) => print(streamRecord(global.format, output))), exitCodes.cancelled);
}

function describeTunnel(tunnel: OpenTunnel): Output {
  return { json: tunnel, text: `${tunnel.node}: ${tunnel.guestPort}/tcp -> 127.0.0.1:${tunnel.localPort}` };
}

function describeProxy({ node, port }: { readonly node: string; readonly port: number }): Output {
  const url = `socks5h://127.0.0.1:${port}`;
  return { json: { url, port, node }, text: `listening on ${url} through ${node}; press Ctrl-C to stop` };
}
