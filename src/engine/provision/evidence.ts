// The marks that steps leave in their guests. After `recover --adopt`, they replace the lost results.
import type { Sha256 } from '../../core/base/primitives.ts';
import type { Step } from '../../core/provision/model.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { instanceIdOf } from '../../core/state/origin.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const listCommand = ['sudo', '-n', 'sh', '-c', '[ ! -d /var/lib/paddock/steps ] || ls /var/lib/paddock/steps'];
const listTimeoutMs = 120_000;
const maxListingLength = 4 * 2 ** 20;

/** Names the mark of a step. A copy keeps the name. Root and the login user cannot replace each other's files. */
export function evidenceKey(
  { name, sudo }: Pick<Step, 'name' | 'sudo'>,
  records: readonly NodeRecord[],
  sha256: Sha256,
): string {
  return sha256(JSON.stringify([name, sudo, records.map(instanceIdOf)]));
}

/**
 * True if the node has lost its results, and the step has no mark although it may have run: the guest has a mark that
 * belongs to no current step, as a rename leaves. Also true if the guest cannot be asked.
 */
export async function mayHaveRunUnmarked(
  { guest, identifiers }: EnginePorts,
  record: NodeRecord,
  { step, steps, signal }: { readonly step: Step; readonly steps: readonly Step[]; readonly signal: AbortSignal },
): Promise<boolean> {
  const target = guestTarget(record);
  if (record.provisioning?.isIncomplete !== true || !target.ok) return false;
  let listing = '';
  const status = await guest.capture(target.value, {
    command: listCommand,
    stdin: 'none',
    signal: AbortSignal.any([signal, AbortSignal.timeout(listTimeoutMs)]),
    onOutput({ from, text }) {
      if (from === 'stdout' && listing.length < maxListingLength) listing += text;
      return Promise.resolve();
    },
  });
  if (!status.ok || status.value !== 0) return true;
  const marks: readonly string[] = listing.match(/^[0-9a-f]{64}$/gmu) ?? [];
  const keyOf = (each: Step): string => evidenceKey(each, [record], identifiers.sha256);
  const known = new Set(steps.map(keyOf));
  return !marks.includes(keyOf(step)) && marks.some((mark) => !known.has(mark));
}
