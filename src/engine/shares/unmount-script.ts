// Runs the guest script that takes 9p shares through a save of the guest's memory.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { sanitizeGuestMessage } from '../../core/guest/results.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const scriptTimeoutMs = 90_000;
/** The script names 20 users of the shares, and then counts the rest. */
const maxUses = 21;

/**
 * Checks, unmounts or mounts the 9p shares of a guest. Returns what keeps a share busy, or null. It ignores interrupts,
 * because an abandoned script could unmount a share after the next script has mounted it.
 */
export async function runShareScript(
  { guest }: Pick<EnginePorts, 'guest'>,
  record: NodeRecord,
  action: 'check' | 'unmount' | 'mount',
): Promise<Result<string | null>> {
  const target = guestTarget(record);
  if (!target.ok) return target;
  const script = 'saved-shares';
  const run = {
    script,
    arguments: [action],
    timeoutMs: scriptTimeoutMs,
    signal: new AbortController().signal,
  } as const;
  const result = await guest.runScript(target.value, run);
  if (!result.ok) return result;
  const { exitStatus, stdout, stderr } = result.value;
  if (exitStatus !== 0) {
    const detail = `its shares could not be mounted again: ${sanitizeGuestMessage(stderr)}`;
    return fail(failure('guest_script_cut_off', { node: record.name, script, detail, connectionLost: false }));
  }
  const [, use] = /^busy (.+)$/mu.exec(stdout) ?? [];
  if (use === undefined) return ok(null);
  const uses = use.split('; ', maxUses).map(sanitizeGuestMessage);
  const remedy = `End ${uses.length === 1 ? 'that use' : 'those uses'}, and try again`;
  return ok(`its 9p shares must be unmounted for that, but ${uses.join('; ')}. ${remedy}`);
}
