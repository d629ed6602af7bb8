import { describe, expect, test } from 'vitest';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { diagnosticsOf, messages, oneHost, readText, resolved } from './resolve-text.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const hosts = (...lines) => `all:\n  hosts:\n${lines.map((line) => `    ${line}\n`).join('')}`;

describe('structure', () => {
  test.each([
    ['a range', hosts('10.1.1.[2:8:3]:'), { 'node-2': 2, 'node-5': 2, 'node-8': 2 }],
    ['a port', hosts('10.1.1.5:2222:'), { 'node-5': 2 }],
    ['scalar members', 'a: { children: b, vars: { vm_cpu: 5 } }\nb: { hosts: 10.1.1.5 }', { 'node-5': 5 }],
    ['unusual group names', '_a: { hosts: 10.1.1.5 }\nx-b: { hosts: 10.1.1.6 }', { 'node-5': 2, 'node-6': 2 }],
    ['top-level anchors', `n: &n 7\nsizes: { big: &big { vm_cpu: *n } }\n${oneHost('<<: *big')}`, { 'node-10': 7 }],
    ['an anchored group', 'a: &a { hosts: 10.1.1.5 }', { 'node-5': 2 }],
    [
      'ungrouped',
      `${hosts('10.1.1.[5:6]:')}a: { hosts: 10.1.1.6 }\nungrouped: { vars: { vm_cpu: 3 } }`,
      { 'node-5': 3, 'node-6': 2 },
    ],
  ])('%s', (_, text, cpus) => {
    const { nodes, notices } = resolved(text);
    expect(Object.fromEntries(nodes.map(({ spec }) => [spec.name, spec.cpus]))).toEqual(cpus);
    expect(notices).toEqual([]);
  });

  test.each(['vm_cpu: 2', 'vm_disks: []', 'ansible_host: 10.1.1.5'])('reports %s indented as a host', (line) => {
    expect(messages(diagnosticsOf(hosts('10.1.1.5:', line)))).toEqual([
      expect.stringContaining('its indentation makes it a host'),
    ]);
  });

  test('named and skipped hosts keep their keys in the saved manifest', () => {
    const original = resolved(
      hosts(
        'Web_1.example.com: { ansible_host: 10.1.1.5 }',
        'db: { ansible_ssh_host: 10.1.1.6, nodename: pg }',
        '10.1.1.7: { ansible_connection: local }',
        'other: { ansible_host: 10.1.1.7, vm_skip: true }',
        '"fd00::1": { vm_skip: true }',
        'localhost:',
      ),
    );
    for (const { nodes, skipped } of [original, resolved(renderSavedManifest(original))]) {
      expect(nodes.map(({ hostKey, spec }) => [hostKey, spec.name, spec.address])).toEqual([
        ['Web_1.example.com', 'web-1', '10.1.1.5'],
        ['db', 'pg', '10.1.1.6'],
        ['10.1.1.7', 'node-7', '10.1.1.7'],
      ]);
      expect(skipped.map(({ hostKey }) => hostKey)).toEqual(['other', 'fd00::1', 'localhost']);
    }
    expect(original.notices).toMatchObject([{ reason: 'local_host_skipped' }]);
  });

  test('admin_ip outside all does not pick the control node', () => {
    expect(resolved(oneHost('admin_ip: 10.10.10.10')).adminAddress).toBeNull();
  });

  test.each([
    ...['[9:5]', '[5:]', '[5:9:0]', '[05:9]', '[5:c]', '[5', '[0:99999999999]', '[0:99][0:99]'].map((range) => [
      hosts(`10.1.1.${range}:`),
      'host_range',
    ]),
    [hosts('a: { ansible_host: "{{ ip }}" }'), 'host_not_address'],
    [hosts('a[1:2]: { ansible_host: 10.1.1.5 }'), 'duplicate_address'],
    [hosts('a.x: { ansible_host: 10.1.1.5 }', 'a.y: { ansible_host: 10.1.1.6 }'), 'duplicate_node_name'],
    [hosts('_a: { ansible_host: 10.1.1.5 }'), 'bad_node_name'],
    [oneHost('vm_disks: [{ path: /a, path: /b }]'), 'duplicate_key'],
  ])('%j is refused with %s', (text, reason) => {
    expect(diagnosticsOf(text)).toMatchObject([{ reason }]);
  });

  test.each(['; lab\n[db]\n10.1.1.5', 'a ansible_host=10.1.1.5', 'a\r\n[all:vars]\r\nx=1', '10.1.1.5\n'])(
    'INI %j gets a valid example, and no command that decrypts vaults',
    (text) => {
      const { failures } = readText(text, 'my hosts');
      expect(failures).toMatchObject([{ reason: 'manifest_is_ini' }]);
      const [message] = messages(failures);
      expect(message).not.toContain('ansible-inventory');
      expect(resolved(/all: .*\}/u.exec(message)[0]).nodes).toHaveLength(1);
    },
  );
});

describe('warnings', () => {
  test.each([
    ['nodenmae: a', 'similar_variable', 'nodename'],
    ['Vm_Cpu: 1', 'similar_variable', 'vm_cpu'],
    ['vm-skip: true', 'similar_variable', 'vm_skip'],
    ['mv_mem: 1', 'similar_variable', 'vm_mem'],
    ['10.10.10.11:', 'misplaced_host', '10.10.10.11'],
    ['web: { ansible_host: 10.10.10.11 }', 'misplaced_host', 'web'],
    ['vars: { vm_cpu: 1 }', 'misplaced_variable', 'vm_cpu'],
    ['ansible_host: 10.10.10.50', 'connection_differs', 'dba@10.10.10.50'],
    ['ansible_user: deploy', 'connection_differs', 'deploy@10.10.10.10'],
  ])('%s', (line, reason, word) => {
    expect(resolved(oneHost(line))).toMatchObject({
      nodes: [{ spec: { name: 'node-10', cpus: 2 } }],
      notices: [{ level: 'warning', reason, at: { line: 4 }, message: expect.stringContaining(word) }],
    });
  });

  test('ordinary variables are not near misses', () => {
    const names = ['jvm_mem', 'lvm_disks', 'codename', 'hostname', 'node_tune', 'node_admin_gid', 'pg_ssl', 'admin_id'];
    expect(resolved(oneHost(...names.map((name) => `${name}: 1`))).notices).toEqual([]);
  });

  test.each([
    [oneHost('nodename: a', 'nodename: b'), 'b', 'duplicate_key'],
    [`${oneHost()}  description: lab`, 'node-10', 'ignored_key'],
    [`${oneHost()}version: 2`, 'node-10', 'ignored_key'],
    [
      'z: { hosts: 10.1.1.5, vars: { pg_cluster: z } }\na: { hosts: 10.1.1.5, vars: { pg_cluster: a, pg_seq: 1 } }',
      'z-1',
      'group_conflict',
    ],
  ])('%j resolves as in Ansible', (text, name, reason) => {
    expect(resolved(text)).toMatchObject({ nodes: [{ spec: { name } }], notices: [{ reason }] });
  });
});

describe('syntax that Ansible accepts', () => {
  test.each(['a:\tb\t# c', 'a: "b"# c', 'a: [1,\n\t2]', 'a: [\n  { b: c\nd },\n]', 'a: "b\nc"', 'a: b\r      c: d'])(
    '%j',
    (line) => {
      const text = `${oneHost(line, 'script: |', '  "[', 'vm_cpu: 7')}    10.10.10.11:\n`;
      expect(resolved(text).nodes.map(({ spec }) => spec.cpus)).toEqual([7, 2]);
    },
  );

  releaseTest('an inventory of more than 1 MiB', () => {
    const options = Array.from({ length: 400 }, (_, index) => `\n      o${index}: a`).join('');
    const text = `---\n${hosts(...Array.from({ length: 200 }, (_, index) => `10.1.1.${index + 2}:${options}`))}`;
    expect(text.length).toBeGreaterThan(2 ** 20);
    expect(resolved(text).nodes).toHaveLength(200);
  });
});
