/** @module-tag root */
import { expect, test } from 'vitest';
import { checkoutNodes, openReleasedCheckout } from '../lab/releases/released-checkout.ts';

const timeout = 30 * 60_000;

test('nodes from init dev of 0.11 keep their saved memory and data, and get one path', { timeout }, async () => {
  const checkout = await openReleasedCheckout('0.11.0', ['package.json', 'Cargo.toml']);
  const { lab, current, host, expectNoDrift, expectCounters, expectMarks, expectOnePath, expectExactGit } = checkout;
  expect(checkout.generated).toMatch(/name: cargo[^]*same_path: true[^]*guest_dirs: \[node_modules, target\]/u);
  const expectCleanUp = async () => {
    const done = { status: 'done' };
    expect(await lab.json('plan')).toMatchObject({
      steps: [
        { name: 'cargo', nodes: [done] },
        { name: 'once', nodes: [done, done] },
      ],
      warningDetails: expect.arrayContaining([expect.objectContaining({ reason: 'cargo_target_shared' })]),
    });
    await checkout.expectCleanUp(checkoutNodes);
  };

  await expectNoDrift(checkoutNodes);
  await checkout.expectCleanStop('dev');
  await host.check('echo second >message');
  await current('resume', 'suspended');
  await expectOnePath('suspended');
  await expectCounters(3, 'second', 'latest', { names: ['suspended'] });

  await current('start', 'dev');
  await expectCleanUp();
  await expectOnePath('dev');
  await expectCounters(4, 'second', 'latest', { names: ['suspended'] });
  await expectMarks('latest');
  for (const name of checkoutNodes) await expectExactGit(name);

  await current('restart');
  await expectOnePath('dev');
  await expectCleanUp();
  await expectMarks('latest');

  await current('snapshot', 'restore', 'warm', '--yes');
  await expectOnePath('dev');
  await expectCounters(2, 'second', 'saved');
  await expectCleanUp();
  await expectMarks('saved');

  // These disks boot with the release's fstab.
  await current('snapshot', 'restore', 'cold', '--yes');
  await expectOnePath('dev');
  await expectCleanUp();
  await expectMarks('saved');
});
