import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { addedNics } from '../../../../src/core/spec/devices.ts';
import { loginUid } from '../../../../src/core/spec/spec.ts';
import { diagnosticsOf, oneHost, resolved } from './resolve-text.ts';

const specOf = (...lines) => resolved(oneHost(...lines)).nodes[0].spec;
const problems = (text) => diagnosticsOf(text).map(({ reason, at }) => `${reason} ${at.line}`);

test.each([
  ['dmz', {}],
  ['{ network: DMZ, address: }', {}],
  ['{ network: dmz, address: 192.168.1.1 }', { addresses: ['192.168.1.1/24'] }],
  ['{ network: dmz, address: 192.168.1.1/255.255.255.240 }', { addresses: ['192.168.1.1/28'] }],
  ['{ network: dmz, address: [8.8.8.0/31, 8.8.4.4/32] }', { addresses: ['8.8.8.0/31', '8.8.4.4/32'] }],
  ['{ network: dmz, addresses: ["FD00:0:0::0001"] }', { addresses: ['fd00::1/64'] }],
  ['{ network: dmz, address: 10.10.0.1/16, name: swp1 }', { addresses: ['10.10.0.1/16'], name: 'swp1' }],
  ['{ network: dmz, mac: 52:54:00:12:34:56 }', { mac: '52:54:00:12:34:56' }],
  ['{ network: dmz, mac: 080027000001 }', { mac: '08:00:27:00:00:01' }],
  ['{ network: dmz, mac: 08-00-27-AB-00-01 }', { mac: '08:00:27:ab:00:01' }],
  ['{ network: dmz, mac: 0800.27ab.0001 }', { mac: '08:00:27:ab:00:01' }],
])('reads the NIC %s', (nic, expected) => {
  expect(specOf(`vm_nics: [${nic}]`).nics).toEqual([{ network: 'dmz', addresses: [], ...expected }]);
});

test.each([
  'network: inventory',
  'network: "a,b"',
  'network: ',
  ...['10.0.2.7/30', '10.0.0.1/8', '"fec0::5/64"', '10.10.10.50/24', '10.10.10.50/32'].map(
    (a) => `network: a, address: ${a}`,
  ),
  ...['dhcp', '1.2.3', '01.2.3.4', '1.2.3.4/33', '1.2.3.4/', '1.2.3.4/255.0.255.0'].map(
    (a) => `network: a, address: ${a}`,
  ),
  ...['1.2.3.0/24', '1.2.3.255/24', '127.0.0.2/8', '224.0.0.5', '"fe80::1%eth1"'].map(
    (a) => `network: a, address: ${a}`,
  ),
  ...['mgmt0', 'lo', '"a b"', `"a'b"`, 'a/b', 'abcdefghijklmnop'].map((name) => `network: a, name: ${name}`),
  ...['01:00:5e:00:00:01', '00:00:00:00:00:00', '52:54:00'].map((mac) => `network: a, mac: ${mac}`),
])('refuses { %s } at its line', (fields) => {
  expect(problems(oneHost('vm_nics:', '  - other', `  - { ${fields} }`))).toEqual(['bad_nic 6']);
});

test.each(['eth0', 'enp0s1'])('accepts %s, which an image may give to the management NIC', (name) => {
  expect(specOf(`vm_interface: ${name}`).interface).toBe(name);
  expect(specOf(`vm_nics: [{ network: a, name: ${name} }]`).nics).toMatchObject([{ name }]);
});

test('accepts 16 NICs and refuses 17', () => {
  const nics = (count) => `vm_nics: [${Array.from({ length: count }, (_, index) => `n${index}`).join()}]`;
  expect(specOf(nics(16)).nics).toHaveLength(16);
  expect(problems(oneHost(nics(17)))).toEqual(['bad_nic 4']);
});

const twoHosts = (first, second) =>
  oneHost(`vm_nics: [{ network: a, ${first} }]`) +
  [
    '    10.10.10.11:',
    '      vm_interface: eth1',
    '      vm_nics:',
    '        - { network: c, name: eth3 }',
    `        - { network: b, ${second} }`,
  ].join('\n');

test.each([
  ['address: 1.2.3.4/24', 'address: 1.2.3.4/16'],
  ['address: "fd00::1"', 'address: "FD00:0::1/48"'],
  ['name: eth1', 'address: 10.10.10.10/16'],
  ['mac: 52:54:00:00:00:0a', 'mac: 52540000000A'],
  ['name: eth1', 'name: eth1'],
  ['name: eth1', 'name: eth3'],
])('refuses a duplicate: %s and %s', (first, second) => {
  expect(problems(twoHosts(first, second))).toEqual(['duplicate_nic_value 9']);
});

test('two nodes may share a name, and two networks a link-local address', () => {
  const fields = 'name: eth2, address: "fe80::1"';
  const nics = resolved(twoHosts(fields, fields)).nodes.map(({ spec }) => spec.nics.at(-1));
  expect(nics).toMatchObject(Array(2).fill({ name: 'eth2', addresses: ['fe80::1/64'] }));
});

test('empty values leave the spec as it is without them', () => {
  expect(specOf('vm_nics: []', 'vm_domain:')).toStrictEqual(specOf('vm_cpu: 2'));
});

test('the saved manifest gives the same lab', () => {
  const nics = 'vm_nics: [10, { network: dmz, address: [1.2.3.4/8, "fd00::1"], name: yes, mac: 52:54:00:12:34:56 }]';
  const lab = resolved(oneHost(nics, 'vm_interface: eth1', 'vm_domain: Lab.Test.', 'node_admin_uid: 1000'));
  const saved = resolved(renderSavedManifest(lab));
  expect(saved.nodes[0].spec).toEqual({ ...lab.nodes[0].spec, interface: 'eth1', domain: 'lab.test' });
  expect(loginUid(saved.envelope, 501)).toBe(1000);
});

test.each(['lab..test', 'lab_1.test', '10.1', '-a.test'])('refuses the domain %s', (domain) => {
  expect(problems(oneHost(`vm_domain: "${domain}"`))).toEqual(['bad_domain 4']);
});

test("an alias may be the node's own full name, but not that of another node", () => {
  const first = oneHost('nodename: a', 'vm_domain: lab.test', 'vm_alias: [a.lab.test]');
  expect(resolved(first).nodes).toHaveLength(1);
  expect(problems(`${first}    10.10.10.11: { vm_alias: [a.lab.test] }`)).toEqual(['duplicate_alias 7']);
});

test('derived MAC addresses are unique, and follow their network when a NIC is inserted', () => {
  const sha256 = (text) => createHash('sha256').update(text).digest('hex');
  const macs = (address, networks) => {
    const spec = { address, nics: networks.map((network) => ({ network, addresses: [] })) };
    return addedNics({ spec }, { labId: 'lab', sha256 }).map(({ mac }) => mac);
  };
  const first = macs('10.10.10.10', ['a', 'b', 'a']);
  expect(first).toEqual(Array(3).fill(expect.stringMatching(/^52:56(:[0-9a-f]{2}){3}:0a$/u)));
  expect(new Set([...first, ...macs('10.10.10.11', ['a', 'b', 'a'])]).size).toBe(6);
  expect(macs('10.10.10.10', ['c', 'a', 'b', 'a']).slice(1)).toEqual(first);
});
