import { expect, test } from 'vitest';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { diagnosticsOf, resolved } from './resolve-text.ts';

const manifest = (value, peer = '', vars = '') => `all:
  vars: { ${vars} }
  hosts:
    10.10.10.10:
      vm_server_addresses: ${value}
    10.10.10.11: { ${peer} }
`;
const reasons = (text) => diagnosticsOf(text).map(({ reason }) => reason);

test.each([
  ['203.0.113.11', ['203.0.113.11/32']],
  ['[2001:DB8:0::0011, 203.0.113.11/255.255.255.0]', ['2001:db8::11/128', '203.0.113.11/24']],
  ['203.0.113.11, [2001:db8::11]/64 198.51.100.1', ['203.0.113.11/32', '2001:db8::11/64', '198.51.100.1/32']],
  ['3000:0:0:0:0:0:0:1', ['3000::1/128']],
  ['"::ffff:203.0.113.11"', ['203.0.113.11/32']],
  ['[10.0.0.5/16, 10.10.10.10]', ['10.0.0.5/16', '10.10.10.10/24']],
])('reads and saves %s', (value, serverAddresses) => {
  const lab = resolved(manifest(value));
  expect(lab.nodes[0].spec).toMatchObject({ serverAddresses, defaultRoute: 'inventory' });
  expect(resolved(renderSavedManifest(lab)).nodes[0].spec).toEqual(lab.nodes[0].spec);
});

test.each(['', '[]', '""'])('the empty value %j leaves the spec unchanged', (value) => {
  const without = manifest('').replace('vm_server_addresses:', '');
  expect(resolved(manifest(value)).nodes[0].spec).toStrictEqual(resolved(without).nodes[0].spec);
});

test.each([
  ...['web.example.com', '203.0.113', '203.0.113.011', '203.0.113.1/33', '203.0.113.1/0', '203.0.113.0/24'],
  ...['10.0.2.15', 'fec0::5', '127.0.0.1', '::1', '224.0.0.1', 'ff02::1', '169.254.1.1', 'fe80::1', '0.0.0.0'],
])('refuses %s', (value) => {
  expect(reasons(manifest(`"${value}"`))).toEqual(['bad_nic']);
});

test.each([
  ['[203.0.113.1, 203.0.113.1/24]', ''],
  ['[10.10.10.10, 10.10.10.10]', ''],
  ['10.10.10.11', ''],
  ['2001:db8::1', 'vm_server_addresses: "2001:DB8:0::1"'],
  ['203.0.113.1', 'vm_nics: [{ network: dmz, address: 203.0.113.1 }]'],
])('refuses the duplicate in %s %s', (value, peer) => {
  expect(reasons(manifest(value, peer))).toEqual(['duplicate_nic_value']);
});

test.each(['vm_network: bridge', 'vm_default_route: management'])('refuses %s', (vars) => {
  expect(reasons(manifest('203.0.113.1', '', vars))).toEqual(['bad_setting']);
});
