import { expect, test } from 'vitest';
import { failure } from '../../../../src/core/errors/result.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { formatCommand } from '../../../../src/ui/errors.ts';
import { planInstall } from '../../../../src/core/network/bridge.ts';
import { hostDeviceState, planHostDevice, planHostDeviceRemoval } from '../../../../src/core/network/host-link.ts';

const subnet = '10.10.10.0/24';
const owner = { uid: 1000, home: '/home/u/.paddock', mac: '02:00:00:00:00:01' };
const tap = {
  ...{ name: 'pdh0a0a0a', kind: 'tun', mac: owner.mac, alias: `paddock:${owner.home}`, master: null },
  ...{ up: true, carrier: false, addresses: ['10.10.10.1/24'] },
};
const host = (...links) => ({
  owner,
  links,
  routes: links.flatMap(({ name, addresses }) => addresses.map((destination) => ({ destination, device: name }))),
  canOpenTun: true,
});
const actions = (...links) => planHostDevice(host(...links), subnet).value.map((argv) => argv.slice(1, 4).join(' '));
const creation = ['tuntap add pdh0a0a0a', 'link set pdh0a0a0a', 'address add 10.10.10.1/24'];

test('a complete device needs no command', () => {
  expect([actions(), actions(tap)]).toEqual([creation, []]);
  expect([tap, { ...tap, carrier: true }].map((link) => hostDeviceState(host(link), subnet))).toEqual([
    'ready',
    'connected',
  ]);
});

test.each([
  ['an unmarked device', { ...tap, mac: '02:00:00:00:00:09', alias: null, up: false, addresses: [] }],
  ['a device without its address', { ...tap, addresses: [] }],
  ['the device of an earlier subnet', { ...tap, name: 'pdh0a0a0b', addresses: ['10.10.11.1/24'] }],
])('replaces %s', (_name, link) => {
  expect(actions(link)).toEqual([`link delete ${link.name}`, ...creation]);
});

test("another lab's device is neither used nor deleted", () => {
  const other = host({ ...tap, mac: '02:00:00:00:00:02', alias: 'paddock:/other' });
  expect(planHostDevice(other, subnet).failures).toMatchObject([{ reason: 'subnet_connected', lab: '/other' }]);
  expect([hostDeviceState(other, subnet), planHostDeviceRemoval(other)]).toEqual(['missing', []]);
});

test.each([
  [{ labName: 'first' }, 'paddock network disconnect --lab first'],
  [{}, 'paddock network disconnect --home /other'],
])('the command that frees a subnet selects the other lab: %j', (name, line) => {
  const { next } = describeFailure(failure('subnet_connected', { subnet, device: tap.name, lab: '/other', ...name }));
  expect(next.map((command) => formatCommand(command, { file: null, home: '/own' }))).toEqual([line]);
});

test('a bridge and a host link exclude each other', () => {
  const bridge = { ...tap, name: 'pdk0a0a0a', kind: 'bridge' };
  expect(planHostDevice(host(bridge), subnet).failures).toMatchObject([{ reason: 'bridge_taken' }]);
  expect(planInstall(host(tap), ['10.10.10.10']).failures).toMatchObject([{ reason: 'subnet_connected' }]);
});
