// Asks guests for their failed and restarting units.
import pLimit from 'p-limit';
import { type FailedUnit, type FailedUnitOnNode, parseFailedUnits } from '../../core/guest/failed-units.ts';
import { compactScript } from '../../core/guest/scripts.ts';
import { fastShell } from '../../core/guest/shell.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { askGuest } from './ask-guest.ts';
import { maxParallelLogins, warnAboutLockouts } from './lockout.ts';

const withSystemd = ['sh', '-c', '[ ! -d /run/systemd/system ] || exec sudo -n "$@"', 'paddock'];

/** Call it after the user's code has run. Warns about lock-outs on `changed`, and about failed units on `reached`. */
export async function checkAfterRun(
  ports: EnginePorts,
  { changed, reached = changed }: { readonly changed: readonly NodeRecord[]; readonly reached?: readonly NodeRecord[] },
  signal: AbortSignal,
): Promise<readonly FailedUnitOnNode[]> {
  const lockedOut = await warnAboutLockouts(ports, changed, signal);
  const records = reached.filter(({ name }) => !lockedOut.includes(name));
  const found = await pLimit(maxParallelLogins).map(records, (record) => findFailedUnits(ports, record, signal));
  return records.flatMap(({ name: node }, index) => {
    for (const each of found[index]?.warnings ?? []) ports.events.emit({ kind: 'warning', node, warning: each });
    return found[index]?.units.map((unit) => ({ node, ...unit })) ?? [];
  });
}

export async function findFailedUnits(
  { guest }: EnginePorts,
  record: NodeRecord,
  signal: AbortSignal,
): Promise<{ readonly units: readonly FailedUnit[]; readonly warnings: readonly Warning[] }> {
  const target = guestTarget(record);
  if (!target.ok || vmRefusals({ record }, 'script').length > 0) return { units: [], warnings: [] };
  // The first line break ends any output of the shell's start-up files.
  const script = `${compactScript(await guest.readScript('failed-units'))}echo; print_units auto-restart`;
  const command = [...withSystemd, ...fastShell(script)];
  // With input, the command shares a session with the probe of its connection.
  const { status, stdout } = await askGuest({ guest }, target.value, { command, stdin: new Uint8Array(), signal });
  const [node, units] = [record.name, parseFailedUnits(stdout)];
  if (units.length > 0) return { units, warnings: [warning('units_failed', { node, units })] };
  return { units, warnings: signal.aborted || status === 0 ? [] : [warning('units_unchecked', { node })] };
}
