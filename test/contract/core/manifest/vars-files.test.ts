import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { deploymentIn, directoryWith, readDirectory } from './read-directory.ts';

const inventory = 'db: { vars: { vm_mem: 1GiB }, hosts: { 10.1.1.10: { vm_cpu: 1 }, 10.1.1.11: } }\nempty:\n';
const lab = (files) => directoryWith({ 'paddock.yml': inventory, ...files });

test('vars files override the inventory and can skip a host', async () => {
  const desired = await deploymentIn(
    lab({
      'group_vars/all.yml': 'vm_mem: 3GiB\nvm_protect: true\nvm_image: local-mini\nadmin_ip: 10.1.1.10',
      'host_vars/10.1.1.10/size.yml': 'vm_cpu: 6',
      'host_vars/10.1.1.11': 'vm_skip: true',
    }),
  );
  expect(desired).toMatchObject({
    envelope: { image: 'local-mini' },
    adminAddress: '10.1.1.10',
    nodes: [{ protect: true, ownImage: false, spec: { cpus: 6, memoryBytes: 3 * 2 ** 30 } }],
    skipped: [{ address: '10.1.1.11' }],
    notices: [],
  });
});

test('vault files and foreign variables do not stop the command or reach the result', async () => {
  const desired = await deploymentIn(
    lab({
      'group_vars/db/vault.yml': '$ANSIBLE_VAULT;1.1;AES256\n3031',
      'group_vars/db/main.yml':
        'vm_swappiness: 1\npassword: hunter2\nansible_user: !vault hunter2\nurl: "{{ hunter2 }}"',
      'group_vars/db/blank.yml': '---\n',
      'group_vars/empty.yml': '{ never read',
    }),
  );
  expect(desired.notices).toMatchObject([
    { level: 'warning', reason: 'unknown_variable' },
    { level: 'note', reason: 'vault_skipped', at: { file: 'group_vars/db/vault.yml' } },
  ]);
  expect(JSON.stringify(desired)).not.toContain('hunter2');
});

test('errors name the vars file', async () => {
  const cwd = lab({ 'group_vars/all': 'vm_cpu: 0', 'group_vars/db': 'vm_cpu: 0', 'host_vars/10.1.1.10': '- a' });
  expect((await readDirectory(cwd)).failures).toMatchObject([
    { reason: 'out_of_range', at: { file: 'group_vars/all', line: 1, column: 9 } },
    { reason: 'out_of_range', at: { file: 'group_vars/db' } },
    { reason: 'not_a_mapping', at: { file: 'host_vars/10.1.1.10' } },
  ]);
});

test('a vars file that cannot be opened is an error', async () => {
  const cwd = lab({ 'group_vars/all': '' });
  symlinkSync('db', join(cwd, 'group_vars/db'));
  expect((await readDirectory(cwd)).failures).toMatchObject([{ reason: 'manifest_unreadable', path: 'group_vars/db' }]);
});

test('symlinks are followed, and vars files are found beside the link', async () => {
  const cwd = directoryWith({
    'real.yml': inventory,
    'group_vars/db': 'vm_cpu: 9',
    'size.yml': 'vm_cpu: 5',
    'lab/group_vars/db/a': '',
  });
  symlinkSync('../real.yml', join(cwd, 'lab/hosts.yml'));
  symlinkSync(join(cwd, 'size.yml'), join(cwd, 'lab/group_vars/db/size.yml'));
  symlinkSync('.', join(cwd, 'lab/group_vars/db/loop'));
  const { nodes } = await deploymentIn(cwd, { file: 'lab/hosts.yml' });
  expect(nodes.map(({ spec }) => spec.cpus)).toEqual([1, 5]);
});
