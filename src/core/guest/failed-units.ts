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
  /^([\w:.@\\-]+\.[a-z]+) +(?:(\S+ +failed +failed\b|bad-setting )|\S+ +activating +auto-restart\b|restarting$)/gmu;

export function parseFailedUnits(output: string): readonly FailedUnit[] {
  const units = new Map<string, FailedUnit>();
  for (const [, unit = '', failed] of output.matchAll(failedLine))
    if (!units.has(unit)) units.set(unit, { unit, state: failed === undefined ? 'restarting' : 'failed' });
  return [...units.values()].sort((a, b) => compareText(a.unit, b.unit));
}

/** The arguments of the command that shows the log of the units. */
export function unitLogCommand(node: string, units: readonly FailedUnit[]): readonly [string, ...string[]] {
  return ['exec', node, '--', 'sudo', 'journalctl', '-n', '50', ...units.flatMap(({ unit }) => ['-u', unit])];
}
