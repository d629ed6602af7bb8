import { appendFileSync } from 'node:fs';
import type { LabPorts } from '../../src/lab/environment.ts';
import { compose as composeWhole } from '../../src/lab/compose.ts';
import type { Environment } from '../../src/lab/environment.ts';
import { ok, type Result } from '../../src/core/errors/result.ts';
import { withCrashPoints } from './crash-ports.ts';

// oxlint-disable-next-line paddock/no-barrels -- replaces that module and overrides one function
export * from '../../src/lab/compose.ts';

/**
 * Replaces lab/compose.ts in the crash build. Wraps the real ports so that the process kills itself at a crash point.
 */
export async function compose(environment: Environment): Promise<Result<LabPorts>> {
  const ports = await composeWhole(environment);
  return ports.ok ? ok(withCrashPoints(ports.value, { reach })) : ports;
}

let passed = 0;

/**
 * `PADDOCK_CRASH_AT` is the number of a point, or its name without the subject. Each point is logged before the kill,
 * so the last line of the log shows where the command died.
 */
function reach(point: string): Promise<void> {
  passed += 1;
  const { PADDOCK_CRASH_AT: dieAt, PADDOCK_CRASH_AFTER_MS: afterMs, PADDOCK_CRASH_LOG: log } = process.env;
  if (log !== undefined) appendFileSync(log, `${point}\n`);
  if (dieAt !== String(passed) && !`${point} `.startsWith(`${dieAt} `)) return Promise.resolve();
  const die = (): boolean => process.kill(process.pid, 'SIGKILL');
  // The delay moves the kill into the next effect. A command that finishes first is killed on exit.
  if (afterMs === undefined) return Promise.resolve(void die());
  setTimeout(die, Number(afterMs));
  process.once('exit', die);
  return Promise.resolve();
}
