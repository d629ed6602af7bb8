import { expect, test, vi } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { inventoryInterface, parseVirtualInterfaces } from '../../../../src/core/guest/results.ts';
import { lab } from '../lab.ts';
import { apply, provision, withSteps } from './steps-lab.ts';

test.each([
  [['00140A0A br0', '0002000A '], 'br0'],
  [['00140A0A ', '00140A0A vrrp.1'], 'eth1'],
  [['00150A0A br0'], 'eth1'],
  [['00140A0A $(id)'], 'eth1'],
])('with the subnets %j, the inventory address is on %s', (subnets, name) => {
  const virtual = parseVirtualInterfaces(subnets.map((line) => `paddock-subnet ${line}\n`).join(''));
  expect(inventoryInterface({ ...virtual, interfaces: { m: 'eth1' } }, { address: '10.10.20.5', mac: 'm' })).toBe(name);
});

test('a step gets the interface to which an earlier step moved the address', async () => {
  const { ports, host } = lab();
  const awaitReady = async (...args) => {
    const { value } = await ports.guest.awaitReady(...args);
    const virtualInterfaces = { '10.10.10': host.steps.runs.length === 0 ? 'bond0' : 'br0' };
    return ok({ ...value, info: { ...value.info, virtualInterfaces } });
  };
  const runStep = vi.fn(ports.guest.runStep);
  const steps = ['name: a, run: move, hosts: db', 'name: b, run: echo $PADDOCK_INTERFACE, hosts: db'];
  await apply({ ...ports, guest: { ...ports.guest, awaitReady, runStep } }, withSteps(steps));
  expect(JSON.stringify(runStep.mock.calls).match(/(?<=PADDOCK_INTERFACE":")\w*/gu)).toEqual(['bond0', 'br0']);
});

test('a step gets the address that a node has, until an edited address is applied', async () => {
  const { ports } = lab();
  const manifest = withSteps(['name: a, run: one, manual: true']);
  await apply(ports, manifest);
  const runStep = vi.fn(ports.guest.runStep);
  await provision({ ...ports, guest: { ...ports.guest, runStep } }, manifest.replace('.11:', '.31:'), { step: 'a' });
  expect(JSON.stringify(runStep.mock.calls).match(/(?<=PADDOCK_ADDRESSES_DB":")[\d.]*/gu)).toEqual([
    '10.10.10.11',
    '10.10.10.11',
  ]);
});
