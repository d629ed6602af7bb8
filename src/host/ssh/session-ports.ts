// Follows the listeners of a user's session in a guest, for `vm_auto_ports`.
import { once } from 'node:events';
import { type Result, ok } from '../../core/errors/result.ts';
import { parseListeners } from '../../core/guest/listeners.ts';
import { sanitizeGuestMessage } from '../../core/guest/results.ts';
import { fastShell } from '../../core/guest/shell.ts';
import { type SshConnection, sshErrorStatus } from '../../core/guest/ssh.ts';
import type { AutoPorts, GuestTarget } from '../../ports/guest.ts';
import { addAbortListener } from '../system/exec.ts';
import { type ConnectionDependencies, runPooled } from './connections.ts';
import { readGuestScript, relaySsh, sshRequest } from './exec.ts';
import { SessionForwards } from './session-forwards.ts';

/** A shell may stay open for weeks. This is the longest delay of a timer. */
const watchTimeoutMs = 2 ** 31 - 1;
/** Holds the report of more than 20,000 listeners. */
const maxReportCharacters = 2 ** 20;

interface Watch {
  readonly target: GuestTarget & SshConnection;
  readonly autoPorts: AutoPorts;
  readonly ended: AbortSignal;
}

/** Resolves when the session has ended and its forwards are closed. A problem is reported, and never ends the session. */
export async function forwardSessionPorts(deps: ConnectionDependencies, watch: Watch): Promise<void> {
  const { target, autoPorts, ended } = watch;
  // The session's own connection saves a login. A server may allow only one session on it.
  let problem = await watchListeners(deps, watch);
  if (problem?.exitStatus === sshErrorStatus && !ended.aborted) {
    const login = new AbortController();
    const stopWaiting = addAbortListener(ended, () => {
      login.abort();
    });
    await runPooled(deps, { ...target, control: undefined } as GuestTarget, {
      signal: login.signal,
      streams: 'piped',
      onError: () => undefined,
      async run(connected): Promise<Result<number>> {
        // An abort would now close a connection that the next command can use.
        stopWaiting();
        problem = await watchListeners(deps, { ...watch, target: connected });
        return ok(0);
      },
    });
  }
  if (problem !== null && !ended.aborted)
    autoPorts.report(`${target.name}: the ports of this session are not forwarded: ${problem.detail}`);
}

/** Returns null if the watch has lasted as long as the session. */
async function watchListeners(
  deps: ConnectionDependencies,
  { target, autoPorts, ended }: Watch,
): Promise<{ readonly exitStatus: number; readonly detail: string } | null> {
  const { control, sessionId = '' } = target;
  if (control === undefined) return { exitStatus: sshErrorStatus, detail: 'no reusable SSH connection is available' };
  const stdin = await readGuestScript(deps, 'session-ports');
  if (ended.aborted) return null;
  const forwards = new SessionForwards(deps, { node: target.name, socket: control.socket, ...autoPorts });
  const output = { stdout: '', stderr: '' };
  const sessionEnd = once(ended, 'abort').then(() => null);
  const watching = relaySsh(deps, {
    ...sshRequest(deps, target, fastShell('exec bash -s "$1"', [sessionId])),
    stdin,
    keepsStdinOpen: true,
    timeoutMs: watchTimeoutMs,
    signal: ended,
    async onOutput({ from, text }) {
      output[from] = (output[from] + text).slice(-maxReportCharacters);
      const lines = output.stdout.split('\n');
      output.stdout = lines.pop() ?? '';
      const report = lines.at(-1);
      if (report !== undefined && !ended.aborted) await forwards.update(parseListeners(report));
    },
  });
  // The end of the watch needs an answer from the guest, and the session must not wait for that.
  const exit = await Promise.race([watching, sessionEnd]);
  await forwards.close();
  if (exit === null) return null;
  const detail = sanitizeGuestMessage(output.stderr) || 'their connection to the guest has ended';
  return { exitStatus: exit.ok ? exit.value : 1, detail };
}
