import { expect, test } from 'vitest';
import { checkBridge, planInstall, planUninstall, tapName } from '../../../../src/core/network/bridge.ts';

const owner = { uid: 1000, home: '/home/u/.paddock', mac: '02:00:00:00:00:01' };
const link = { mac: null, alias: null, master: null, up: true, carrier: false, addresses: [] };
const bridge = { ...link, name: 'pdk0a0a0a', kind: 'bridge', mac: owner.mac, addresses: ['10.10.10.1/24'] };
const tap = { ...link, name: 'pdk0a0a0a-10', kind: 'tun', alias: `paddock:${owner.mac}`, master: bridge.name };
const nodes = ['10.10.10.10'];
const host = (links, routes = []) => ({ owner, links, routes, canOpenTun: true });
const actions = (plan) => plan.value.map((argv) => argv.slice(1, 4).join(' '));

test('the longest device name fits the limit of 15 bytes', () => {
  expect(tapName('192.168.255.254')).toBe('pdkc0a8ff-254');
});

test.each([
  ['10.10.10.0/24', true],
  ['10.0.0.0/8', true],
  ['10.10.10.128/25', true],
  ['10.10.10.7', true],
  ['10.10.11.0/24', false],
  ['10.10.8.0/23', false],
  ['0.0.0.0/1', false],
])('the route %s collides: %s', (route, collides) => {
  expect(planInstall(host([], [{ destination: route, device: 'vpn0' }]), nodes).failures).toEqual(
    collides ? [{ reason: 'subnet_collides', subnet: '10.10.10.0/24', route, device: 'vpn0' }] : undefined,
  );
});

test('a route that appears after the installation does not block a start', () => {
  expect(checkBridge(host([bridge, tap], [{ destination: '10.0.0.0/8', device: 'vpn0' }]), nodes)).toEqual([]);
});

test('a start needs access to the tun device', () => {
  expect(checkBridge({ ...host([bridge, tap]), canOpenTun: false }, nodes)).toEqual([{ reason: 'tun_unusable' }]);
});

test('an interrupted installation can be finished or removed', () => {
  const partial = host([
    { ...bridge, up: false },
    { ...tap, alias: null, master: null, up: false },
  ]);
  expect(actions(planInstall(partial, nodes))).toEqual(['link set pdk0a0a0a-10', 'link set pdk0a0a0a']);
  expect(actions(planUninstall(partial))).toEqual(['link delete pdk0a0a0a-10', 'link delete pdk0a0a0a']);
});

test('a tap device is reused after its bridge was deleted', () => {
  expect(actions(planInstall(host([{ ...tap, master: null }]), nodes))).toEqual([
    'link add pdk0a0a0a',
    'address add 10.10.10.1/24',
    'link set pdk0a0a0a-10',
    'link set pdk0a0a0a',
  ]);
});

test.each([
  { ...bridge, mac: '02:00:00:00:00:02' },
  { ...tap, alias: null, master: null, up: false },
])('a foreign device named $name is neither used nor deleted', (foreign) => {
  expect(planInstall(host([foreign]), nodes).failures).toMatchObject([
    { reason: 'bridge_taken', device: foreign.name },
  ]);
  expect(planUninstall(host([foreign])).value).toEqual([]);
});

test('a bridge with a foreign port is not deleted', () => {
  const port = { ...link, name: 'veth0', kind: 'veth', master: bridge.name };
  expect(planUninstall(host([bridge, tap, port])).failures).toEqual([
    { reason: 'bridge_in_use', open: [], foreign: ['veth0'] },
  ]);
});
