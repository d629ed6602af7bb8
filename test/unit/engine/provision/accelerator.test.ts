import { expect, test, vi } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { lab } from '../lab.ts';
import { apply, withSteps } from './steps-lab.ts';

test.each(['tcg', 'kvm', 'hvf'])('a step gets the accelerator %s', async (accelerator) => {
  const { ports } = lab();
  const probeAccelerator = async (query) =>
    ok({ ...(await ports.hypervisor.probeAccelerator(query)).value, accelerator });
  const runStep = vi.fn(ports.guest.runStep);
  await apply(
    { ...ports, hypervisor: { ...ports.hypervisor, probeAccelerator }, guest: { ...ports.guest, runStep } },
    withSteps(['name: a, run: one, hosts: db']),
  );
  expect(runStep.mock.calls.map(([, { work }]) => work.variables.PADDOCK_ACCELERATOR)).toEqual([accelerator]);
});
