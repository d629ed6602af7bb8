import { expect, test } from 'vitest';
import { nodeReport } from '../../../../src/engine/runtime/report.ts';
import { oneNode, startedLab, valueOf } from '../lab.ts';

test.each([
  [['set_up_guest'], ['time: the clock was moved by 45 s']],
  [['stop_vm'], []],
  [[], []],
])('the steps %j report the guest repairs %j', async (done, repairs) => {
  const fixture = await startedLab(oneNode);
  const state = valueOf(await fixture.store.read());
  const record = state?.nodes['meta'];
  const repaired = { ...record, guest: { ...record.guest, repairs: ['time: the clock was moved by 45 s'] } };
  const run = { stage: null, failures: [], interrupted: false, done };
  expect(nodeReport(repaired, { outcome: null, before: null, action: 'none', state, run }).repairs).toEqual(repairs);
});
