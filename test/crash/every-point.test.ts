import { beforeAll, describe, expect, test } from 'vitest';
import type { Result } from '../../src/core/errors/result.ts';
import { stepKinds } from '../../src/core/plan/step-kinds.ts';
import { releaseTest, sampleRows } from '../setup/tiers.ts';
import { lab, type Lab, reasonsOf, valueOf } from '../unit/engine/lab.ts';
import { type ModelCase, modelCases } from './model/model-cases.ts';
import { endState } from './model/end-state.ts';
import { cloneLab } from './model/clone-lab.ts';
import { killedLabs } from './model/killed-labs.ts';

/** The kinds of the steps that the state showed as running after a kill. */
const interruptedKinds = new Set<string>();

describe.each(sampleRows(2, modelCases))('$name', (command) => {
  const begun = lab();
  let uninterrupted: object;

  beforeAll(async () => {
    await command.before(begun);
    const whole = cloneLab(begun);
    valueOf(await command.run(whole.ports));
    uninterrupted = endState(whole.host, whole.store.history.at(-1));
  });

  async function expectRecovery({ host, store, ports }: Lab, label: string, { isSecondKill = false } = {}) {
    const left = store.history.at(-1);
    const again = await command.run(ports);
    expect(acceptable(command, again), label).toEqual([]);
    // A killed recovery can finish the work and keep the lock. The refused rerun then writes no state.
    const keepsDeadOwner = isSecondKill && !again.ok && store.history.at(-1) === left;
    const expected = keepsDeadOwner ? { ...uninterrupted, owner: left?.fence.owner ?? null } : uninterrupted;
    expect(endState(host, store.history.at(-1)), label).toEqual(expected);
  }

  test('recovers from a kill at every point', async () => {
    for await (const { killed, label } of killedLabs(begun, command.run, { minPoints: 11 })) {
      for (const { action, state } of killed.store.history.at(-1)?.operation?.steps ?? [])
        if (state === 'running') interruptedKinds.add(action.kind);
      await expectRecovery(killed, label);
    }
  });

  releaseTest('recovers from a second kill during recovery', async () => {
    for await (const first of killedLabs(begun, command.run, { stride: 41, offset: 7 })) {
      // After a late kill, the rerun may have nothing to do.
      const options = { minPoints: 0, lastPoint: 9, stride: 9, offset: first.at + modelCases.indexOf(command) };
      for await (const { killed, label } of killedLabs(first.killed, command.run, options))
        await expectRecovery(killed, `${first.label}, then ${label}`, { isSecondKill: true });
    }
  });
});

// Depends on the runs above. To reach a new kind, add a command to model/model-cases.ts.
releaseTest('those kills interrupted every step kind', () => {
  expect([...interruptedKinds].sort()).toEqual(Object.keys(stepKinds).sort());
});

/** Returns the unexpected status or reason codes of a rerun. */
function acceptable(command: ModelCase, again: Result<{ readonly status: string }>): readonly string[] {
  if (again.ok) return again.value.status === 'complete' ? [] : [again.value.status];
  return reasonsOf(again).filter((reason) => command.finished?.includes(reason) !== true);
}
