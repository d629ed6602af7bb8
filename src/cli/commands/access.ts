import { exitCodes } from '../../core/errors/classes.ts';
import type { Result } from '../../core/errors/result.ts';
import { parseCopyRequest } from '../../core/guest/copy.ts';
import { operations } from '../../operations/call.ts';
import { perform } from '../../operations/perform.ts';
import type { Output } from '../../ui/outcomes.ts';
import type { CommandResult, HandWritten, Invocation } from '../command.ts';
import { runConsole, runExec, runSsh } from '../sessions.ts';

// `exec` must not wait for the code of the other commands to load.
const loadView = () => import('../../operations/access/view.ts');
const loadAnsible = () => import('../ansible.ts');

export const commands: HandWritten = {
  ssh: runSsh,
  exec: runExec,
  'ansible-playbook': async (_request, invocation) => (await loadAnsible()).runAnsible('ansible-playbook', invocation),
  ansible: async (_request, invocation) => (await loadAnsible()).runAnsible('ansible', invocation),
  console: runConsole,
  cp({ paths, ...options }, invocation) {
    const files = parseCopyRequest(paths);
    if (!files.ok) return files;
    return perform('cp', { ...files.value, ...options, progress: invocation.global.format === 'text' }, invocation);
  },
  async tunnel(request, invocation) {
    const { tunnelOutput } = await loadView();
    return serve(invocation, (print) =>
      operations.tunnel(request, { ...invocation, onTunnel: (tunnel) => print(tunnelOutput(tunnel)) }),
    );
  },
  async proxy(request, invocation) {
    const { proxyOutput } = await loadView();
    return serve(invocation, (print) =>
      operations.proxy(request, { ...invocation, onListening: (proxy) => print(proxyOutput(proxy)) }),
    );
  },
};

/** Prints what the operation reports, until Ctrl-C ends it. */
async function serve(
  { global }: Invocation,
  run: (print: (output: Output) => Promise<void>) => Promise<Result<unknown>>,
): Promise<CommandResult> {
  const { streamRecord, streamWhile } = await import('../streaming.ts');
  return streamWhile((print) => run((output) => print(streamRecord(global.format, output))), exitCodes.cancelled);
}
