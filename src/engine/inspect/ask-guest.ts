// Runs a short check in a guest.
import { sanitizeGuestMessage } from '../../core/guest/results.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const guestCheckTimeoutMs = 60_000;
const maxOutputLength = 64 * 1024;

/** `status` is null if the guest did not answer. `detail` is the end of the command's output. */
export async function askGuest(
  { guest }: EnginePorts,
  target: GuestTarget,
  command: readonly string[],
): Promise<{ readonly status: number | null; readonly detail: string }> {
  let output = '';
  const status = await guest.capture(target, {
    command,
    stdin: 'none',
    signal: AbortSignal.timeout(guestCheckTimeoutMs),
    onOutput({ text }) {
      output = (output + text).slice(-4096);
      return Promise.resolve();
    },
  });
  return { status: status.ok ? status.value : null, detail: sanitizeGuestMessage(output) || 'no answer' };
}

/** Returns the end of the command's stdout, which is empty if the guest did not answer. */
export async function readFromGuest(
  { guest }: Pick<EnginePorts, 'guest'>,
  target: GuestTarget,
  command: readonly string[],
  signal?: AbortSignal,
): Promise<string> {
  const timeout = AbortSignal.timeout(guestCheckTimeoutMs);
  let stdout = '';
  await guest.capture(target, {
    command,
    isInternal: true,
    stdin: 'none',
    signal: signal === undefined ? timeout : AbortSignal.any([signal, timeout]),
    onOutput({ from, text }) {
      if (from === 'stdout') stdout = (stdout + text).slice(-maxOutputLength);
      return Promise.resolve();
    },
  });
  return stdout;
}
