import { afterAll, expect, test } from 'vitest';
import type { Result } from '../../src/core/errors/result.ts';
import { stepKinds } from '../../src/core/plan/step-kinds.ts';
import { lab, type Lab, reasonsOf, valueOf } from '../unit/engine/lab.ts';
import { modelPorts } from '../fakes/model-ports.ts';
import { type ModelCase, modelCases } from './model/model-cases.ts';
import { endState } from './model/end-state.ts';
import { createCrashTrigger } from './crash-trigger.ts';
import { withCrashPoints } from './crash-ports.ts';
import { cloneLab } from './model/clone-lab.ts';
import { isFull, seed } from '../setup/sampling.ts';

/** Outside a full run, the second kill happens at every third point. */
const secondStride = isFull ? 1 : 3;

let kills = 0;
/** The kinds of the steps that the state showed as running after a kill. */
const interruptedKinds = new Set<string>();

afterAll(() => {
  process.stderr.write(`commands on the model host were killed ${kills} times\n`);
});

test.each(modelCases)('$name recovers from a kill at every point', async (command) => {
  const begun = await begin(command);
  const whole = cloneLab(begun);
  const trigger = createCrashTrigger(null);
  valueOf(await command.run(withCrashPoints(whole.ports, trigger)));
  const right = endState(whole.host, whole.store.history.at(-1));
  expect(trigger.passed).toBeGreaterThan(10);
  for (let point = 1; point <= trigger.passed; point += 1) {
    const { it, where } = await killedAt(command, { begun, point });
    for (const { action, state } of it.store.history.at(-1)?.operation?.steps ?? [])
      if (state === 'running') interruptedKinds.add(action.kind);
    const again = await command.run(modelPorts(it.host, { store: it.store, pid: 3 }));
    const name = `${command.name} killed ${where} (point ${point})`;
    expect(acceptable(command, again), name).toEqual([]);
    expect(endState(it.host, it.store.history.at(-1)), name).toEqual(right);
  }
});

// Depends on the runs above. To reach a new kind, add a command to model/model-cases.ts.
test('those kills interrupted every step kind', () => {
  expect([...interruptedKinds].sort()).toEqual(Object.keys(stepKinds).sort());
});

test.each(modelCases)('$name recovers from a second kill during recovery', async (command) => {
  const begun = await begin(command);
  const probe = cloneLab(begun);
  const whole = createCrashTrigger(null);
  valueOf(await command.run(withCrashPoints(probe.ports, whole)));
  const right = endState(probe.host, probe.store.history.at(-1));
  for (let point = 2; point <= whole.passed; point += 9) {
    for (let second = 1 + (seed % secondStride); second <= 9; second += secondStride) {
      const { it, where } = await killedAt(command, { begun, point });
      const trigger = createCrashTrigger(second);
      const ports = withCrashPoints(modelPorts(it.host, { store: it.store, pid: 3 }), trigger);
      await Promise.race([command.run(ports), trigger.death]);
      kills += 1;
      const again = await command.run(modelPorts(it.host, { store: it.store, pid: 4 }));
      const name = `${command.name} killed ${where} (point ${point}) and at ${second}`;
      expect(acceptable(command, again), name).toEqual([]);
      expect(endState(it.host, it.store.history.at(-1)), name).toEqual(right);
    }
  }
});

async function begin(command: ModelCase): Promise<Lab> {
  const it = lab();
  await command.before(it);
  return it;
}

async function killedAt(
  command: ModelCase,
  { begun, point }: { readonly begun: Lab; readonly point: number },
): Promise<{ readonly it: Lab; readonly where: string }> {
  const it = cloneLab(begun);
  const trigger = createCrashTrigger(point);
  const ports = withCrashPoints(modelPorts(it.host, { store: it.store, pid: 2 }), trigger);
  const where = await Promise.race([command.run(ports).then(() => 'not at all'), trigger.death]);
  kills += 1;
  // Release the killed command's pending waits, or thousands of them stay in memory.
  await new Promise((resolve) => setImmediate(resolve));
  return { it, where };
}

/** Returns the unexpected status or reason codes of a rerun. */
function acceptable(command: ModelCase, again: Result<{ readonly status: string }>): readonly string[] {
  if (again.ok) return again.value.status === 'complete' ? [] : [again.value.status];
  return reasonsOf(again).filter((reason) => command.finished?.includes(reason) !== true);
}
