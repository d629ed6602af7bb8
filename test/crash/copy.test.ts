import { expect, test } from 'vitest';
import { converge } from '../../src/engine/commands/nodes/apply.ts';
import { modelPorts } from '../fakes/model-ports.ts';
import { copyInto, otherLab, sendFrozen } from '../unit/engine/copy.ts';
import { bringUp, lab, twoNodes, upRequest, valueOf } from '../unit/engine/lab.ts';
import { withCrashPoints } from './crash-ports.ts';
import { createCrashTrigger } from './crash-trigger.ts';
import { cloneLab } from './model/clone-lab.ts';

test('up finishes a copy that was killed after its operation had opened', async () => {
  const [source, empty] = [lab(), otherLab()];
  await bringUp(source, twoNodes);
  for (const vm of source.host.vms.values()) vm.memory = `memory of ${vm.config.name}`;
  const frozen = await sendFrozen(source, empty);
  const whole = createCrashTrigger(null);
  valueOf(await copyInto(withCrashPoints(cloneLab(empty).ports, whole), frozen));
  let finished = 0;
  for (let point = 1; point <= whole.passed; point += 1) {
    const copy = cloneLab(empty);
    const trigger = createCrashTrigger(point);
    await Promise.race([copyInto(withCrashPoints(copy.ports, trigger), frozen), trigger.death]);
    if (!copy.store.history.at(-1)?.lab) continue;
    const ports = modelPorts(copy.host, { store: copy.store, pid: 3 });
    expect(valueOf(await converge(ports, upRequest(twoNodes))).status, `point ${point}`).toBe('complete');
    expect([...copy.host.vms.values()].map(({ memory }) => memory).sort(), `point ${point}`).toEqual([
      'memory of meta',
      'memory of node-1',
    ]);
    finished += 1;
  }
  expect(finished).toBeGreaterThan(30);
});
