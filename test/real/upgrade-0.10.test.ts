/** @module-tag root */
import { expect, test } from 'vitest';
import { checkoutNodes as names, openReleasedCheckout } from '../lab/releases/released-checkout.ts';

const timeout = 30 * 60_000;

test('a stopped node from init dev of 0.10 keeps its data, and a suspended node its memory', { timeout }, async () => {
  const checkout = await openReleasedCheckout('0.10.0');
  const { lab, released, current, host, expectNoDrift, expectCleanUp, expectCleanStop } = checkout;
  const { expectCounters, expectMarks, expectOnePath, expectExactGit } = checkout;
  const expectNoCheckStat = async (node: string) =>
    expect.soft(await lab.guest(node, 'git config --get core.checkStat || echo unset'), node).toBe('unset\n');
  expect(checkout.generated).toMatch(/watch: true[^]*cache: true[^]*guest_dirs: \[node_modules\]/u);
  expect(await released('exec', 'dev', '--', 'git', 'config', '--get', 'core.checkStat')).toBe('minimal\n');

  await expectNoDrift(names);
  await expectCleanStop('dev');
  await host.check('echo second >message');
  await expectCleanUp(names);
  for (const name of names) await expectNoCheckStat(name);
  await expectMarks('latest');
  await expectCounters(3, 'second', 'latest', { names: ['suspended'] });
  await expectExactGit('suspended');
  await expectOnePath('suspended');

  await current('snapshot', 'restore', 'warm', '--yes');
  for (const name of names) await expectNoCheckStat(name);
  await expectCleanUp(names);
  await expectCounters(2, 'second', 'saved');
  await expectMarks('saved');
  await expectExactGit('dev');
});
