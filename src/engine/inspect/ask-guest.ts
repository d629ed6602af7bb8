// Runs a command of Paddock's in a guest, with limits on its time and its output.
import { sanitizeGuestMessage } from '../../core/guest/results.ts';
import type { CaptureRequest, GuestTarget } from '../../ports/guest.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const maxOutputLength = 4 * 2 ** 20;
const maxTailLength = 4096;

export interface Question
  extends Pick<CaptureRequest, 'command' | 'isInternal' | 'stdin' | 'stdinStream' | 'onConnectionFailure'> {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

interface Answer {
  /** Null if the guest did not answer, or if its output was too long. */
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** The last line of the output, for a message. */
  readonly detail: string;
}

export async function askGuest(
  { guest }: Pick<EnginePorts, 'guest'>,
  target: GuestTarget,
  { timeoutMs = 60_000, signal, ...request }: Question,
): Promise<Answer> {
  const output = { stdout: '', stderr: '' };
  let tail = '';
  const exit = await guest.capture(target, {
    stdin: 'none',
    ...request,
    signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal ? [signal] : [])]),
    onOutput({ from, text }) {
      if (output[from].length <= maxOutputLength) output[from] += text;
      tail = (tail + text).slice(-maxTailLength);
      return Promise.resolve();
    },
  });
  const status = exit.ok && output.stdout.length <= maxOutputLength ? exit.value : null;
  return { ...output, status, detail: sanitizeGuestMessage(tail) || 'no answer' };
}
