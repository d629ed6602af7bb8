// Probes a pooled connection and runs a command in one session, which halves the cost of a short command. The guest
// lists its login files and waits for a line of input. Until that line is sent, the command has not run.
import { createDeferred } from '../../core/base/primitives.ts';
import { startActiveTimeout } from '../../core/base/timeout.ts';
import type { Result } from '../../core/errors/result.ts';
import { loginGate, splitLoginGate } from '../../core/guest/login-files.ts';
import type { CaptureRequest, GuestOutput, GuestTarget } from '../../ports/guest.ts';
import { type GuestDependencies, sessionTimeoutMs, sshRequest } from './exec.ts';

interface Gate {
  readonly isCurrent: (listing: string) => boolean;
  readonly timeoutMs: number;
  readonly maxOutputLength: number;
  /** Must end the session. Called if the guest exceeds a limit before the command starts. */
  readonly giveUp: () => void;
  readonly signal: AbortSignal;
}

/** Returns null if the command has not started. */
export type GatedRun = (target: GuestTarget, gate: Gate) => Promise<Result<number> | null>;

/** Returns null for a command that needs a separate probe. The command starts only if the shell's `condition` holds. */
export function gatedCapture(deps: GuestDependencies, request: CaptureRequest, condition = 'true'): GatedRun | null {
  const { command, stdin, isInternal, onOutput } = request;
  if (typeof stdin !== 'object' || isInternal === true) return null;
  return async (target, gate) => {
    const session = { hasListed: false, hasStarted: false, stdout: '', stderr: '' };
    const { promise: finalInput, resolve: sendInput } = createDeferred<Uint8Array>();
    const cancelTimeout = startActiveTimeout(gate.timeoutMs, globalThis, gate.giveUp);
    const readListing = async ({ from, text }: GuestOutput): Promise<void> => {
      if (session[from].length > gate.maxOutputLength) gate.giveUp();
      if (gate.signal.aborted || session.hasListed) return;
      session[from] += text;
      const parts = splitLoginGate(session.stdout);
      if (parts === null) return;
      session.hasListed = true;
      session.hasStarted = gate.isCurrent(parts.listing);
      sendInput(Buffer.concat(session.hasStarted ? [Buffer.from('\n'), stdin] : []));
      if (!session.hasStarted) return;
      cancelTimeout();
      // As with ssh, the output of the shell's start-up files belongs to the command.
      await onOutput({ from: 'stdout', text: parts.output });
      await onOutput({ from: 'stderr', text: session.stderr });
    };
    const exit = await deps.programs
      .relay({
        ...sshRequest(deps, target, command, { isInternal: false, prelude: `${condition} || exit; ${loginGate}` }),
        keepsStdinOpen: true,
        finalInput,
        timeoutMs: sessionTimeoutMs,
        signal: gate.signal,
        onOutput: (output) => (session.hasStarted ? onOutput(output) : readListing(output)),
      })
      .finally(cancelTimeout);
    return session.hasStarted ? exit : null;
  };
}
