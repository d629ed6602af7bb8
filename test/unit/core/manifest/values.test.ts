import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { manifestSchema } from '../../../../src/core/manifest/json-schema.ts';
import { diskId } from '../../../../src/core/manifest/device-readers.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { diagnosticsOf, oneHost, resolved } from './resolve-text.ts';

const MiB = 2 ** 20;
const GiB = 2 ** 30;
const tcp = (hostPort, guestPort, hostAddress = '127.0.0.1') => ({ hostAddress, hostPort, guestPort });
const udp = (...forward) => ({ ...tcp(...forward), protocol: 'udp' });

function fields({ envelope, runtime, nodes: [node] }) {
  return { ...envelope, ...runtime, ...node, ...node.spec };
}

test.each([
  ...['8G', '8g', '8Gi', '8 gib', '"8192"', '8192m'].map((size) => [`vm_mem: ${size}`, 'memoryBytes', 8 * GiB]),
  ['vm_mem: 1.5GiB', 'memoryBytes', 1536 * MiB],
  ['vm_mem: 1.1G', 'memoryBytes', 1128 * MiB],
  ['vm_mem: 4gb', 'memoryBytes', 3816 * MiB],
  ['vm_disk: 20GB', 'rootDiskBytes', 20e9],
  ['vm_disk: 64000001KB', 'rootDiskBytes', 64_000_001_024],
  ['vm_disk: 2.5', 'rootDiskBytes', 2560 * MiB],
  ['vm_cpu: "4"', 'cpus', 4],
  ['vm_scale: 3', 'cpus', 6],
  ...['yes', 'On', 'Y', '"true"'].map((word) => [`vm_protect: ${word}`, 'protect', true]),
  ...['NO', 'off', '"False"'].map((word) => [`vm_protect: ${word}`, 'removesProtection', true]),
  ['vm_version: 24.10', 'image', 'u24:stable~24.10'],
  ['vm_accel: TCG', 'accel', 'tcg'],
  ['vm_arch: x86_64', 'arch', 'amd64'],
  ['vm_arch: AArch64', 'arch', 'arm64'],
  ['vm_alias: db', 'aliases', ['db']],
  [
    'vm_disks: { path: /srv//db/, size: 1g, fs: XFS, persistent: yes }',
    'disks',
    [{ id: 'srv-db', path: '/srv/db', sizeBytes: GiB, fs: 'xfs', persistent: true }],
  ],
  [
    'vm_shares: { host: /srv/, guest: /src/, readonly: no }',
    'shares',
    [{ host: '/srv', guest: '/src', readonly: false }],
  ],
  ['vm_ports: "8080:80/tcp"', 'ports', [tcp(8080, 80)]],
  ['vm_ports: ["5300:53/UDP", "5300:53"]', 'ports', [tcp(5300, 53), udp(5300, 53)]],
  ['vm_ports: "0.0.0.0:7000-7001:70-71/udp"', 'ports', [udp(7000, 70, '0.0.0.0'), udp(7001, 71, '0.0.0.0')]],
  ['vm_ports: { host: 7000-7001, guest: 70-71 }', 'ports', [tcp(7000, 70), tcp(7001, 71)]],
  ['vm_ports: { host: 5300, guest: "53", protocol: udp, address: 127.0.0.2 }', 'ports', [udp(5300, 53, '127.0.0.2')]],
  ['vm_hosts: { address: 10.10.10.2, names: vip }', 'extraHosts', [{ address: '10.10.10.2', names: ['vip'] }]],
])('%s is parsed, matches the schema and survives in the saved manifest', (line, field, expected) => {
  const desired = resolved(oneHost(line));
  expect(fields(desired)[field]).toEqual(expected);
  expect(fields(resolved(renderSavedManifest(desired)))[field]).toEqual(expected);
  expect(manifestSchema.safeParse(parse(oneHost(line))).success).toBe(true);
});

test.each([
  ['vm_ports: "7000-7002:70"', 'bad_port_forward'],
  ['vm_ports: "7002-7000:72-70"', 'bad_port_forward'],
  ['vm_ports: "65535-65536:1-2"', 'bad_port_forward'],
  ['vm_ports: "80:80/sctp"', 'bad_port_forward'],
  ['vm_ports: ["1-2048:1-2048", "9000:90"]', 'bad_port_forward'],
  ['vm_ports: ["7000-7002:70-72/udp", "7001:99/udp"]', 'duplicate_port'],
  ['vm_ports:', 'wrong_type'],
  ['vm_arch: constructor', 'bad_choice'],
  ['vm_scale: 0', 'out_of_range'],
  ['vm_scale: 128', 'out_of_range'],
  ['vm_disks: [{ path: /a_b }, { path: /a_b/ }]', 'duplicate_disk'],
  ['vm_disks: { path: //./etc/ }', 'forbidden_path'],
  ['vm_disks: { path: /home/dba/.ssh }', 'forbidden_path'],
  ['vm_disks: { path: "/data " }', 'bad_disk_id'],
  ['vm_shares: { host: ~other/src, guest: /src }', 'bad_path'],
  ['vm_hosts: { address: 10.10.10.2, names: [] }', 'wrong_type'],
  ['vm_hosts: { address: 10.10.10.2, names: "a b" }', 'bad_alias'],
])('%s is rejected as %s', (line, reason) => {
  expect(diagnosticsOf(oneHost(line))).toMatchObject([{ reason }]);
});

test('a rounded decimal size gets a note that suggests the binary unit', () => {
  expect(resolved(oneHost('vm_mem: 4GB')).notices).toMatchObject([
    { level: 'note', reason: 'decimal_size', message: expect.stringContaining('4GiB') },
  ]);
  expect(resolved(oneHost('vm_mem: 4G')).notices).toEqual([]);
});

test('vm_scale applies once, after inheritance, and leaves disks alone', () => {
  const { nodes } = resolved(`all:
  vars: { vm_scale: 2, vm_cpu: 1, vm_mem: 1G }
  hosts:
    10.10.10.10: { vm_cpu: 4 }
    10.10.10.11: { vm_scale: 3 }
`);
  expect(nodes.map(({ spec }) => spec)).toMatchObject([
    { cpus: 8, memoryBytes: 2 * GiB, rootDiskBytes: 64 * GiB },
    { cpus: 3, memoryBytes: 3 * GiB, rootDiskBytes: 64 * GiB },
  ]);
});

test('vm_hosts is not part of the spec', () => {
  const { nodes } = resolved(oneHost('vm_hosts: { address: 10.10.10.10, names: app.lab }'));
  expect(nodes[0].spec).toEqual(resolved(oneHost()).nodes[0].spec);
});

test('disk paths get distinct ids that the state accepts', () => {
  const paths = [
    '/a_b',
    '/a-b',
    '/A_b',
    '/a b',
    '/1',
    '/数据',
    `/${'x'.repeat(99)}`,
    '/usr/local/pgsql',
    '/home/dba/db',
  ];
  const { disks } = fields(resolved(oneHost(`vm_disks: ${JSON.stringify(paths.map((path) => ({ path })))}`)));
  expect(disks.map(({ path }) => path).sort()).toEqual(paths.sort());
  expect(new Set(disks.map(({ id }) => id)).size).toBe(paths.length);
  for (const { id } of disks) expect(id).toMatch(/^[a-z][a-z0-9-]{0,31}$/);
});

test('disk ids are stable', () => {
  expect(['/data', '/pg/wal', '/pg_data'].map(diskId)).toEqual(['data', 'pg-wal', 'pg-data-3f08a2e0']);
});
