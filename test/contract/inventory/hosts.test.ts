import { expect, test } from 'vitest';
import { convert as convertVagrantfile } from '../vagrant/convert.ts';
import { convert, translate } from './convert.ts';

test.each([
  ['[db] / z ansible_host=10.1.1.5 / a ansible_host=10.1.1.6', 'z 10.1.1.5, a 10.1.1.6', []],
  ['a ansible_host=203.0.113.5', 'a 10.10.10.10', []],
  ['a ansible_host=a.example.com', 'a 10.10.10.10', []],
  ['a ansible_host="{{ x }}" / b ansible_host="{{ x }}"', 'a 10.10.10.10, b 10.10.10.11', []],
  ['a ansible_host=x.x.x.x / b ansible_host=x.x.x.x', 'a 10.10.10.10, b 10.10.10.11', []],
  ['203.0.113.5', 'node-10 10.10.10.10', ['hosts:1 203.0.113.5']],
  [
    '10.1.1.5 / 10.1.1.6 / 10.1.2.5 / 10.1.1.1',
    'node-5 10.1.1.5, node-6 10.1.1.6, node-10 10.1.1.10, node-11 10.1.1.11',
    ['hosts:3 10.1.2.5', 'hosts:4 10.1.1.1'],
  ],
  ['db.eu.example.com / db.us.example.com / db', 'db-eu 10.10.10.10, db-us 10.10.10.11, db 10.10.10.12', []],
  ['a_b / A-B / 2001:db8::1', 'a-b 10.10.10.10, a-b-1 10.10.10.11, node-12 10.10.10.12', []],
  ['a ansible_host=10.1.1.5 / 10.1.1.5', 'a 10.1.1.5', []],
  ['m ansible_host=192.168.4.10 ansible_connection=local / w', 'm 192.168.4.10, w 192.168.4.11', []],
  ['a ansible_host=10.0.1.1 ip=10.0.1.1 / b ansible_host=10.0.1.2 ip=10.0.1.2', 'a 10.0.1.10, b 10.0.1.2', []],
  ['a / [all:vars] / oid=2.5.29.17 / allow=192.0.2.128/25', 'a 10.10.10.10', []],
  ['a peer=192.0.2.129/25', 'a 10.10.10.10', ['hosts:1 192.0.2.129']],
  ['a:2201 ansible_host=127.0.0.1 / b:2202 ansible_host=127.0.0.1', 'a 10.10.10.10, b 10.10.10.11', []],
  ['a:2201 ansible_host=10.1.1.5 / 10.1.1.5', 'a 10.1.1.10, node-5 10.1.1.5', []],
  ['a / w ansible_host=10.1.1.5 ansible_connection=winrm', 'a 10.10.10.10', ['hosts:2 w']],
  ['a / localhost ansible_connection=local', 'a 10.10.10.10', []],
  ['a ansible_host=10.1.1.5 vip=10.1.1.10 / b', 'a 10.1.1.5, b 10.1.1.11', []],
  [
    'a ansible_user=x / b ansible_user=y / c ansible_user=y',
    'a 10.10.10.10, b 10.10.10.11, c 10.10.10.12',
    ['hosts:1 a'],
  ],
])('%s gives %s', (text, nodes, differences) => {
  expect(convert(text)).toMatchObject({ nodes, differences });
});

test('ranges and child groups are kept, and the full names belong to the nodes', () => {
  const { lab, hosts } = convert(
    '[web] / w[1:2].example.com / [app:children] / web / [db] / db.eu.test / db.us.test ansible_host=pg.test',
  );
  expect(lab.groups.get('app')).toEqual(['w1', 'w2']);
  expect(hosts).toMatchObject({
    'w2.example.com': { vm_domain: 'example.com' },
    'db.us.test': { vm_alias: ['db.us.test', 'pg.test'] },
  });
  expect(convert('[web] / w[1:2].example.com / [app:children] / web').nodes).toBe('w1 10.10.10.10, w2 10.10.10.11');
});

test('variable files decide addresses and connections, and no secret is copied', () => {
  const { nodes, text, differences } = convert({
    hosts: 'a ansible_host=10.1.1.5 ansible_password=hunter2\nb\n[win]\nw',
    'host_vars/a.yml': 'ansible_host: 203.0.113.5\ntoken: hunter2',
    'host_vars/b/main.yml': 'ansible_host: 10.2.2.2',
    'host_vars/b/vault.yml': '$ANSIBLE_VAULT;1.1;AES256\n3030',
    'group_vars/win': 'ansible_connection: winrm',
  });
  expect({ nodes, differences }).toEqual({ nodes: 'a 10.2.2.10, b 10.2.2.2', differences: ['hosts:4 w'] });
  expect(text).not.toMatch(/hunter2|3030/u);
});

test.each([
  [{ hosts: 'a\n[all:vars]\nansible_user=deploy' }, 'deploy', undefined],
  [{ hosts: 'a', 'ansible.cfg': '[defaults]\r\nremote_user = deploy ; who\r\n' }, 'deploy', undefined],
  [{ hosts: '[z]\na\n[y:children]\nz\n[z:vars]\nansible_user="in"\n[y:vars]\nansible_user=out' }, 'in', undefined],
  [{ hosts: 'a ansible_user=root' }, 'dba', true],
  [{ hosts: 'a', 'site.yml': '- { hosts: all, remote_user: root }' }, 'dba', true],
])('%j logs in as %s, with root logins: %s', (files, user, root) => {
  const { vars, lab, notes } = convert(files);
  expect([vars.node_admin_username, lab.nodes[0].spec.rootLogin, notes.includes('hosts:1 root')]).toEqual([
    user,
    root,
    root === true,
  ]);
});

const [ini, yaml] = [
  '[db]\nz ansible_host=10.1.1.5\na\n[app:children]\ndb\n',
  'db:\n  hosts:\n    z: { ansible_host: 10.1.1.5 }\n    a:\napp:\n  children: db\n',
];
const json = JSON.stringify(
  { db: { hosts: { z: { ansible_host: '10.1.1.5' }, a: null } }, app: { children: { db: {} } } },
  null,
  '\t',
);

test.each([
  ...[ini, yaml, json].flatMap((text) => [`\uFEFF${text}`, text.replaceAll('\n', '\r\n')]),
  ...[ini, yaml].map((text) => `# it's a comment\n${text.replaceAll('\n', " # isn't read\n")}`),
  `; comment\n${ini.replaceAll(' ', '\t').replaceAll('\n', '\t\n\t')}`,
  yaml.replaceAll(': ', ':\t'),
  yaml.replace('    a:', '    a:\n    a:'),
])('%j gives the manifest of the clean INI file', (hosts) => {
  expect(convert({ hosts }).text).toBe(convert({ hosts: ini }).text);
});

test.each([
  ['$ANSIBLE_VAULT;1.1;AES256 / 3030', 0, 'encrypted'],
  ['[web]', 0, 'no hosts'],
  ["b / a ansible_host=<it's here>", 2, 'quote'],
  ['a password=one hunter2', 1, 'NAME=VALUE'],
  ['w ansible_connection=winrm', 0, 'Linux'],
  ['plugin: aws_ec2', 0, 'dynamic'],
  ['all: /   hosts: [a, b]', 2, 'mapping'],
  ['all: /   hosts: /     a: /     b: c: d', 4, 'YAML'],
  ['all: / \thosts: / \t\ta:', 2, 'tabs'],
  ['all: /   hosts:\u00A0 /     a:', 2, 'U+00A0'],
  ['```yaml / all: /   hosts: /     a: / ```', 1, 'Markdown'],
  ['w[1:201]', 0, '--limit'],
  ['w[1:999999999]', 1, '4096'],
  ['w[1:4000] / '.repeat(26), 26, '100000'],
])('%s is refused', (text, line, problem) => {
  const { failures } = translate(text);
  expect(failures).toMatchObject([{ reason: 'inventory_refused', line, problem: expect.stringContaining(problem) }]);
  expect(JSON.stringify(failures)).not.toContain('hunter2');
});

test('a file beyond the size of a manifest is refused', () => {
  expect(translate(`a\n${'#'.repeat(4 << 20)}`).failures[0].problem).toContain('4 MiB');
});

test.each([
  ['db', 'd1,d2'],
  ['web[0],d2', 'd2,w1'],
  ['web[1:2]:db[-1]', 'd2,w2,w3'],
  ['all:!web:!d1', 'd2'],
  ['w?00,&web', 'w100,w200,w300'],
  ['~d[2-9]', 'd2'],
  ['d[!1b]', 'd2'],
])('--limit %s selects %s', (limit, hosts) => {
  expect(Object.keys(convert('[db] / d[1:2] / [web] / w[1:300]', { limit }).hosts).join()).toBe(hosts);
});

test('a misspelled part of --limit is refused', () => {
  expect(translate('[db] / a', { limit: 'db,wbe' }).failures[0].problem).toContain('wbe');
});

test.each([
  [2, 2, '2GiB', []],
  [8, 1, '1GiB', []],
  [40, 1, '512MiB', ['hosts:0 memory']],
])('%i nodes get %i CPUs and %s of a machine with 8 CPUs and 16 GiB', (count, cpus, memory, differences) => {
  expect(convert(`w[1:${count}]`)).toMatchObject({
    vars: { vm_cpu: cpus, vm_mem: memory },
    differences,
  });
});

test('the default route is left to the default', () => {
  expect(convert('w[1:2]').vars).not.toHaveProperty('vm_default_route');
});

test("a Vagrantfile's inventory_path can be a directory", async () => {
  const body = 'config.vm.provision "ansible", playbook: "site.yml", inventory_path: "inv", limit: "all"';
  expect((await convertVagrantfile(body, { 'site.yml': '[]', 'inv/hosts': 'default' })).differences).toEqual([]);
});
