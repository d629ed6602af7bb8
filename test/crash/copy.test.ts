import { expect, test } from 'vitest';
import { converge } from '../../src/engine/converge/converge.ts';
import { byTier } from '../setup/tiers.ts';
import { copyInto, otherLab, sendFrozen } from '../unit/engine/copy.ts';
import { bringUp, lab, twoNodes, upRequest, valueOf } from '../unit/engine/lab.ts';
import { killedLabs } from './model/killed-labs.ts';

test('up finishes a copy that was killed after its operation had opened', async () => {
  const [source, empty] = [lab(), otherLab()];
  await bringUp(source, twoNodes);
  for (const vm of source.host.vms.values()) vm.memory = `memory of ${vm.config.name}`;
  const frozen = await sendFrozen(source, empty);
  let finished = 0;
  for await (const { killed: copy, label } of killedLabs(empty, (ports) => copyInto(ports, frozen), { stride: 7 })) {
    if (!copy.store.history.at(-1)?.lab) continue;
    expect(valueOf(await converge(copy.ports, upRequest(twoNodes))).status, label).toBe('complete');
    expect([...copy.host.vms.values()].map(({ memory }) => memory).sort(), label).toEqual([
      'memory of meta',
      'memory of node-1',
    ]);
    finished += 1;
  }
  expect(finished).toBeGreaterThan(byTier({ quick: 3, release: 10 }));
});
