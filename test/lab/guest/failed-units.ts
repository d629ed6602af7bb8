// The benchmark also uses this module, so it must not import Vitest.
import { strictEqual } from 'node:assert';
import type { Commands } from '../commands.ts';

/** Waits for the end of the boot. Prints only `running` if no unit has failed, and otherwise the logs of those units. */
export const unitReportScript = `systemctl is-system-running --wait
for unit in $(systemctl --failed --plain --no-legend | cut -d ' ' -f 1); do journalctl -b -n 10 -u "$unit"; done`;

/** The commands after which a guest may have booted. */
const bootingCommands = new Set('up start restart reload recreate resize provision snapshot disk'.split(' '));

export function mayBoot(args: readonly string[]): boolean {
  return bootingCommands.has(args.find((word) => !word.startsWith('-')) ?? '');
}

export async function assertNoFailedUnit(lab: Pick<Commands, 'guest'>, node: string): Promise<void> {
  const options = { sudo: true, errexit: false, trim: true, exit: 0, timeoutMs: 10 * 60_000 };
  const report = await lab.guest(node, unitReportScript, options);
  strictEqual(report, 'running', `a unit of ${node} has failed:\n${report}`);
}
