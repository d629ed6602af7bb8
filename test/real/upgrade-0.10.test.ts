/** @module-tag root */
import { expect, test } from 'vitest';
import { checkoutNodes as names, openReleasedCheckout } from '../lab/releases/released-checkout.ts';

const timeout = 30 * 60_000;

test('running and suspended nodes from init dev of 0.10 keep their memory and data', { timeout }, async () => {
  const checkout = await openReleasedCheckout('0.10.0');
  const { lab, released, current, host, expectNoDrift, expectTakeover } = checkout;
  const { expectCounters, expectMarks, expectOnePath, expectExactGit } = checkout;
  const expectNoCheckStat = async (node: string) =>
    expect.soft(await lab.guest(node, 'git config --get core.checkStat || echo unset'), node).toBe('unset\n');
  expect(checkout.generated).toMatch(/watch: true[^]*cache: true[^]*guest_dirs: \[node_modules\]/u);
  expect(await released('exec', 'dev', '--', 'git', 'config', '--get', 'core.checkStat')).toBe('minimal\n');
  const vms = lab.vms();
  expect(vms).toHaveLength(1);

  await expectNoCheckStat('dev');
  await expectNoDrift(names);
  await host.check('echo second >message');
  // The running node keeps the release's server, and with it the cached Git directory.
  await expectTakeover(names, { dev: [expect.stringContaining('paddock restart dev')] });
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
  await expectNoCheckStat('suspended');
  await expectMarks('latest');
  await expectCounters(3, 'second', 'latest');
  await expectExactGit('suspended');
  await expectOnePath('suspended');

  await current('snapshot', 'restore', 'warm', '--yes');
  for (const name of names) await expectNoCheckStat(name);
  await expectTakeover(names);
  await expectCounters(2, 'second', 'saved');
  await expectMarks('saved');
  await expectExactGit('dev');
});
