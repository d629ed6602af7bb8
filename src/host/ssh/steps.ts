// Starts, follows and cancels provisioning steps in a guest, through run-step.sh.
import { createDeferred } from '../../core/base/primitives.ts';
import { fail, type Failure, failure, ok, type Result } from '../../core/errors/result.ts';
import { readSudoRefusal } from '../../core/guest/lockout.ts';
import { listLoginFiles, splitLoginFiles } from '../../core/guest/login-files.ts';
import { sanitizeGuestMessage } from '../../core/guest/results.ts';
import { compactScript } from '../../core/guest/scripts.ts';
import { fastShell } from '../../core/guest/shell.ts';
import { sshErrorStatus } from '../../core/guest/ssh.ts';
import { parseStepEnd, renderStepInput, type StepEnd, type StepLaunch } from '../../core/provision/launch.ts';
import type { GuestTarget, StepRequest } from '../../ports/guest.ts';
import { type ConnectionDependencies, runPooled } from './connections.ts';
import { readGuestScript, relaySsh, sessionTimeoutMs, sshRequest } from './exec.ts';

/** The listing of the login files follows the outcome. */
const maxStderrLength = 64 * 1024;
/** The guest enforces the step's timeout, which is at most as long as a session. */
const graceMs = 600_000;

export async function runStepInGuest(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { id, work, signal, onOutput, onFailedLogin }: StepRequest,
): Promise<Result<StepEnd>> {
  const launch = typeof work === 'string' ? null : work;
  const runner = compactScript(await readGuestScript(deps, 'run-step'));
  // Root can follow and stop a step of any user.
  const sudo = launch?.sudo === false ? [] : ['sudo', '-n'];
  const command = [...sudo, ...fastShell(runner, [typeof work === 'string' ? work : 'start', id, listLoginFiles])];
  const unsent: Failure[] = [];
  let stderr = '';
  const { promise: finalInput, resolve: confirm } = createDeferred<string>();
  const addError = (text: string): void => {
    stderr = (stderr + text).slice(-maxStderrLength);
    if (parseStepEnd(stderr) !== null) confirm('received\n');
  };
  const exit = await runPooled(deps, target, {
    signal,
    streams: 'piped',
    onError(text, kind) {
      addError(text);
      if (kind === 'no_login') onFailedLogin?.();
    },
    listing: () => splitLoginFiles(stderr)?.listing,
    run: (connected) =>
      relaySsh(deps, {
        ...sshRequest(deps, connected, command),
        ...(launch !== null && { stdinStream: streamInput(deps, launch, unsent) }),
        keepsStdinOpen: true,
        finalInput,
        timeoutMs: sessionTimeoutMs + graceMs,
        signal,
        onOutput({ from, text }) {
          (from === 'stdout' ? onOutput : addError)(text);
          return Promise.resolve();
        },
      }),
  });
  if (unsent.length > 0) return ok({ kind: 'absent', unsent });
  const end = parseStepEnd(stderr);
  if (end !== null) return ok(end);
  if (!exit.ok && exit.failures.some(({ reason }) => reason !== 'command_failed')) return exit;
  const node = target.name;
  const detail = sanitizeGuestMessage(stderr) || 'the connection ended';
  return exit.ok && exit.value !== sshErrorStatus
    ? fail(
        failure('guest_script_refused', {
          node,
          script: 'run-step',
          detail,
          lockout: readSudoRefusal(target.user, stderr),
        }),
      )
    : fail(failure('guest_not_ready', { node, waitedMs: null, lastError: detail }));
}

/** A read error is added to `unsent` and ends the input. The guest runs a step only if its payload is complete. */
async function* streamInput(
  deps: ConnectionDependencies,
  launch: StepLaunch,
  unsent: Failure[],
): AsyncGenerator<Uint8Array | 'end'> {
  const payload =
    launch.payload === 'settings' ? Buffer.from(await readGuestScript(deps, 'apply-settings')) : launch.payload;
  if (payload instanceof Uint8Array) {
    yield Buffer.concat([Buffer.from(renderStepInput(launch, payload.length)), payload]);
    return;
  }
  yield Buffer.from(renderStepInput(launch, payload.sizeBytes));
  for await (const chunk of payload.read()) {
    if (!chunk.ok) unsent.push(...chunk.failures);
    yield chunk.ok ? chunk.value : 'end';
  }
}
