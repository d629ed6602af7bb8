// Runs OpenSSH's SOCKS proxy through a guest.
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { forwardingArgv } from '../../core/guest/session.ts';
import type { GuestTarget, ProxyRequest } from '../../ports/guest.ts';
import { type GuestDependencies, sessionTimeoutMs, sshRequest, toLoginFailure } from './exec.ts';

const maxStderrCharacters = 4096;

export async function proxyThroughGuest(
  deps: GuestDependencies,
  target: GuestTarget,
  { port, signal, onListening, onProhibited }: ProxyRequest,
): Promise<Result<void>> {
  // ssh listens before it starts the command. The command ends with its input, even if Paddock is killed.
  const request = sshRequest(deps, target, ['sh', '-c', 'echo ready; exec cat']);
  const dynamic = [`127.0.0.1:${port}`];
  const forwarding = forwardingArgv({ forwardAgent: false, local: [], remote: [], dynamic, forwardOnly: false });
  const session = { listened: false, stderr: '' };
  const ended = await deps.programs.relay({
    ...request,
    // ssh logs a refused connection only at this level.
    arguments: ['-o', 'LogLevel=INFO', ...forwarding, ...request.arguments],
    timeoutMs: sessionTimeoutMs,
    keepsStdinOpen: true,
    signal,
    onOutput: async ({ from, text }) => {
      if (from === 'stderr' && text.includes('administratively prohibited')) onProhibited();
      if (from === 'stderr') session.stderr = (session.stderr + text).slice(-maxStderrCharacters);
      else if (!session.listened) {
        session.listened = true;
        await onListening();
      }
    },
  });
  if (session.listened) return ok(undefined);
  return ended.ok ? fail(toLoginFailure(target, session)) : ended;
}
