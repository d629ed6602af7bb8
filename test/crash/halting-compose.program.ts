import { appendFileSync } from 'node:fs';
import type { LabPorts } from '../../src/lab/environment.ts';
import { compose as composeWhole } from '../../src/lab/compose.ts';
import type { Environment } from '../../src/lab/environment.ts';
import { ok, type Result } from '../../src/core/errors/result.ts';
import type { Clock, Processes } from '../../src/ports/host.ts';
import type { StateStore } from '../../src/ports/state.ts';
import { withCrashPoints } from './crash-ports.ts';

// oxlint-disable-next-line paddock/no-barrels -- replaces that module and overrides one function
export * from '../../src/lab/compose.ts';

const {
  PADDOCK_HALT_AT: haltAt,
  PADDOCK_CRASH_LOG: log,
  PADDOCK_TAKEN_FOR_GONE: takenForGone,
  PADDOCK_CLOCK_SPEED: speed = '1',
} = process.env;

/**
 * Replaces lab/compose.ts for takeover tests. The command logs each point and sends itself SIGSTOP at the point that
 * `PADDOCK_HALT_AT` numbers or names. It treats the process `PADDOCK_TAKEN_FOR_GONE` as dead, and divides its waits by
 * `PADDOCK_CLOCK_SPEED`.
 */
export async function compose(environment: Environment): Promise<Result<LabPorts>> {
  const composed = await composeWhole(environment);
  if (!composed.ok) return composed;
  const { store, processes, clock } = composed.value;
  const changed = { store: telling(store), processes: lying(processes), clock: faster(clock) };
  return ok(withCrashPoints({ ...composed.value, ...changed }, { reach }));
}

let passed = 0;
let hasHalted = false;

function reach(point: string): Promise<void> {
  passed += 1;
  tell(point);
  const isThere = haltAt === String(passed) || `${point} `.startsWith(`${haltAt} `);
  if (isThere && !hasHalted) {
    hasHalted = true;
    process.kill(process.pid, 'SIGSTOP');
  }
  return Promise.resolve();
}

function tell(line: string): void {
  if (log !== undefined) appendFileSync(log, `${line}\n`);
}

function telling(store: StateStore): StateStore {
  return {
    ...store,
    async commit(...request) {
      const committed = await store.commit(...request);
      if (!committed.ok) for (const { reason } of committed.failures) tell(`commit: ${reason}`);
      return committed;
    },
  };
}

function lying(processes: Processes): Processes {
  return {
    ...processes,
    checkLiveness: (recorded) => (String(recorded.pid) === takenForGone ? 'gone' : processes.checkLiveness(recorded)),
  };
}

function faster(clock: Clock): Clock {
  const times = Number(speed);
  return {
    ...clock,
    monotonicMs: () => clock.monotonicMs() * times,
    sleep: (ms, signal) => clock.sleep(ms / times, signal),
  };
}
