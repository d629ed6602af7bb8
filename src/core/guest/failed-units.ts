// Reads the output of qemu/guest/failed-units.sh.
import { compareText } from '../base/text.ts';

export interface FailedUnit {
  readonly unit: string;
  readonly state: 'failed' | 'restarting';
}

export interface FailedUnitOnNode extends FailedUnit {
  readonly node: string;
}

const failedLine =
  /^([\w:.@\\-]+\.[a-z]+) +(?:(\S+ +failed +failed\b|bad-setting )|\S+ +activating +auto-restart\b|(restarting)$)/gmu;

/** systemd terminates journald when it leaves the initramfs, and counts that as a restart. */
const journald = 'systemd-journald.service';
const repeatedJournaldRestart = /^restarts:systemd-journald\.service (?!1$)\d+$/mu;
/** It fails without internet access, and a VM has no firmware to update. Only new nodes have its timer disabled. */
const firmwareRefresh = 'fwupd-refresh.service';

export function parseFailedUnits(output: string): readonly FailedUnit[] {
  const units = new Map<string, FailedUnit>();
  for (const [, unit = '', failed, restarted] of output.matchAll(failedLine)) {
    const isBootRestart = unit === journald && restarted !== undefined && !repeatedJournaldRestart.test(output);
    if (isBootRestart || unit === firmwareRefresh || units.has(unit)) continue;
    units.set(unit, { unit, state: failed === undefined ? 'restarting' : 'failed' });
  }
  return [...units.values()].sort((a, b) => compareText(a.unit, b.unit));
}

/** The arguments of the command that shows the log of the units. */
export function unitLogCommand(node: string, units: readonly FailedUnit[]): readonly [string, ...string[]] {
  return ['exec', node, '--', 'sudo', 'journalctl', '-n', '50', ...units.flatMap(({ unit }) => ['-u', unit])];
}
