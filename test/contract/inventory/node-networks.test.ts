import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { openCommandLine } from './command-line.ts';
import { convert } from './convert.ts';

const rehearsal = { isRehearsal: true, internet: ['packages'] };
const two = 'a ansible_host=192.0.2.31\nb ansible_host=192.0.2.32';
const play = (hosts, msg) => `- ${JSON.stringify({ hosts, tasks: [{ debug: { msg } }] })}\n`;
const valuesOf = ({ hosts }, name) => Object.values(hosts).map((host) => String(host[name] ?? ''));
const addressFindings = ({ findings }) => findings.filter(({ kind }) => kind === 'real_address');

test.each([
  ['a ansible_host=192.0.2.5 / 10.1.1.5', ['192.0.2.5', '10.1.1.5'], []],
  ['192.0.2.5 ansible_host=2001:DB8:0::5', ['2001:db8::5,192.0.2.5'], []],
  ['a ansible_host=192.0.2.5 / b ansible_host=192.0.2.5', ['192.0.2.5'], []],
  ['a:2201 ansible_host=10.1.1.5 / b:2202 ansible_host=10.1.1.5', ['', ''], ['10.1.1.5', '10.1.1.5']],
  ['a ansible_host=2001:db8::5 / b ansible_host=2001:db8:0::5', ['', ''], ['2001:db8::5', '2001:db8::5']],
  ['10.0.2.15 / a ansible_host=fec0::5 / b ansible_host=fe80::5', ['', '', ''], ['10.0.2.15', 'fec0::5', 'fe80::5']],
  ['a ansible_host=::ffff:192.0.2.5 / 192.0.2.5:2222', ['', ''], ['192.0.2.5', '192.0.2.5']],
  ['10.1.1.1 / 10.1.1.2', ['', '10.1.1.2'], ['10.1.1.1']],
  ['a / 10.10.10.10', ['', '10.10.10.10'], ['vm_server_addresses']],
  [
    'a:2201 ansible_host=127.0.0.1 / b ansible_host=0.0.0.0 / c ansible_host=x.x.x.x / d.test',
    ['', '', '', ''],
    ['vm_server_addresses'],
  ],
])('%s gives the server addresses %j, and notes on %j', (hosts, addresses, notes) => {
  const converted = convert(hosts, rehearsal);
  expect(valuesOf(converted, 'vm_server_addresses')).toEqual(addresses);
  expect(addressFindings(converted)).toMatchObject(notes.map((setting) => ({ level: 'note', setting })));
});

test('further addresses in host variables get a note, unless several hosts have them', () => {
  const hosts = '192.0.2.5 ip6=2001:db8::5 gw=192.0.2.1 id=7\n192.0.2.6 gw=192.0.2.1 peer=192.0.2.5';
  const files = { hosts, 'host_vars/192.0.2.6.yml': 'private_ip: 198.51.100.6/24', 'site.yml': play('all', '') };
  expect(addressFindings(convert(files, rehearsal)).map(({ setting }) => setting)).toEqual(['ip6', 'private_ip']);
});

test('a server outside --limit also shares an address', () => {
  const hosts = 'a:2201 ansible_host=192.0.2.5 / b ansible_host=192.0.2.5 / c ansible_host=192.0.2.6';
  expect(valuesOf(convert(hosts, { ...rehearsal, limit: 'a,c' }), 'vm_server_addresses')).toEqual(['', '192.0.2.6']);
});

test('a rewritten manifest keeps an inventory address that a new server has', () => {
  const converted = convert('a / b ansible_host=10.10.10.10', { ...rehearsal, replaced: convert('a').lab });
  expect(converted.hosts).toEqual({ a: { vm_address: '10.10.10.10' }, b: { vm_address: '10.10.10.11' } });
  expect(converted.notes).toContain('hosts:2 10.10.10.10');
});

test("default_ipv6 in a node's play gives each node an IPv6 address", () => {
  const files = {
    hosts: 'a\n192.0.2.5\nc ansible_host=2001:db8::5',
    'site.yml': play('a', '{{ ansible_facts.default_ipv6 }}'),
  };
  const addresses = (limit) => valuesOf(convert(files, { ...rehearsal, limit }), 'vm_server_addresses');
  expect(addresses('')).toEqual(['fd00::10:10:10:10', '192.0.2.5,fd00::10:10:10:11', '2001:db8::5']);
  expect(addresses('192.0.2.5')).toEqual(['192.0.2.5']);
});

const role = { 'site.yml': '- { hosts: all, roles: [r] }', 'roles/r/defaults/main.yml': 'iface: eth0' };

test.each([
  ['plays', { 'site.yml': play('a', 'dev eth0') + play('b', '{{ ansible_ens18.mtu }}') }, ['eth0', 'ens18'], []],
  ['the role of one host', { ...role, 'site.yml': '- { hosts: b, roles: [r] }' }, ['', 'eth0'], []],
  ['an overridden default', { ...role, 'host_vars/b.yml': 'iface: eno1' }, ['eth0', 'eno1'], []],
  ['a default that a fact replaces', { ...role, 'host_vars/b.yml': 'iface: "{{ fact }}"' }, ['eth0', ''], []],
  ['an inventory', { hosts: 'a iface=eth1\n[g]\nb\n[g:vars]\niface=eth0\n[h]\nc' }, ['eth1', 'eth0', ''], []],
  ['a nested variable', { 'host_vars/a.yml': 'net:\n  devices: [eth0]' }, ['eth0', ''], []],
  ['other words', { hosts: 'eth1.test', 'site.yml': `${play('all', 'veth0 eth2_url')}# eth0` }, [''], []],
  [
    'several names',
    { 'site.yml': play('all', 'eth0') + play('b', 'eth1') },
    ['eth0', ''],
    ['site.yml:1 eth0', 'site.yml:2 eth1'],
  ],
])('vm_interface from %s', (_, files, names, differences) => {
  const converted = convert({ hosts: two, ...files }, rehearsal);
  expect([valuesOf(converted, 'vm_interface'), converted.differences]).toEqual([names, differences]);
});

test('a rehearsal resolves the findings for nested addresses and an interface', () => {
  const variables = 'ip: 192.0.2.31\npeers: [192.0.2.31]\nnet: {bind: 192.0.2.31}\ndb:\n  ip: 192.0.2.31\niface: eth0';
  const files = { hosts: two, 'group_vars/all.yml': variables };
  const plain = convert(files, { internet: ['packages'] });
  expect(plain.differences).toEqual(
    ['2 192.0.2.31', '3 192.0.2.31', '5 192.0.2.31', '6 eth0'].map((end) => `group_vars/all.yml:${end}`),
  );
  expect(plain.hosts.a).toEqual({ vm_address: '10.10.10.10' });
  expect(convert(files, { ...rehearsal, internet: true }).differences).toEqual([]);
});

test.each([
  ['hostvars.b.ansible_default_ipv4.address', false],
  ["hostvars['b']['ansible_facts']['all_ipv4_addresses']", false],
  ['hostvars.b.ansible_default_ipv6.address', true],
  ['hostvars.b.ansible_default_ipv4.gateway', true],
  ['hostvars.c.ansible_fqdn', false],
  ['hostvars.b.ansible_fqdn', true],
  ['hostvars.c.ansible_default_ipv4.address', true],
])('with server addresses, %s needs a node: %s', (fact, isNeeded) => {
  const files = {
    hosts: `${two}\nc ansible_host=c.test`,
    'site.yml': play('a', '{{ hostvars.b.ansible_hostname }}') + play('a', `{{ ${fact} }}`),
  };
  expect(convert(files, { ...rehearsal, limit: 'a' }).differences).toHaveLength(Number(isNeeded));
});

test('a listing gives addresses and interfaces, which another conversion keeps', async () => {
  const { pipe, file } = openCommandLine({});
  const listing = JSON.stringify({
    web: ['a'],
    _meta: { hostvars: { a: { ansible_host: '192.0.2.5', nic: 'eth0' } } },
  });
  for (const option of ['--rehearsal', '--cpu 1', '--cpu 1']) {
    expect((await pipe(listing, `init --from - ${option}`)).exit).toBe(0);
    expect(parse(readFileSync(file, 'utf8')).all.hosts.a).toMatchObject({
      vm_server_addresses: ['192.0.2.5'],
      vm_interface: 'eth0',
    });
  }
});

test('a bridged lab gets no server addresses', async () => {
  const all = { vars: { vm_network: 'bridge' }, hosts: { a: { vm_address: '10.10.10.10' } } };
  const { run } = openCommandLine({ hosts: two, 'paddock.yml': stringify({ all }) });
  const { additions } = JSON.parse((await run('init --from hosts --rehearsal --internet true --json')).stdout);
  expect(parse(additions).all.hosts).toEqual({ b: { vm_address: '10.10.10.11' } });
});

test('the additions for an edited manifest are valid and complete', async () => {
  const { run, root, file } = openCommandLine({ hosts: two, 'site.yml': play('all', 'eth0') });
  await run('init --from hosts --rehearsal');
  const { all } = parse(readFileSync(file, 'utf8'));
  Object.assign(all.vars, { vm_default_route: 'management', vm_internet: true });
  all.hosts.a = { vm_address: '10.10.10.10' };
  Object.assign(all.hosts.b, { vm_default_route: 'inventory', vm_server_addresses: ['10.10.10.12', '192.0.2.34/24'] });
  writeFileSync(file, stringify({ all }));
  expect(await run('validate')).toMatchObject({ exit: 0, stderr: '' });
  writeProject(root, { hosts: `${two}\nc ansible_host=192.0.2.33\nd ansible_host=192.0.2.34` });
  const repeat = async () => JSON.parse((await run('init --from hosts --json')).stdout);
  const added = parse((await repeat()).additions).all;
  expect(valuesOf(added, 'vm_server_addresses')).toEqual([
    '192.0.2.31',
    '10.10.10.12/32,192.0.2.34/24,192.0.2.32',
    '192.0.2.33',
    '',
  ]);
  for (const [key, variables] of Object.entries(added.hosts)) all.hosts[key] = { ...all.hosts[key], ...variables };
  writeFileSync(file, stringify({ all }));
  expect((await run('validate')).exit).toBe(0);
  expect(await repeat()).toMatchObject({ additions: '', complete: true });
});
