// The tools that dial ansible_host themselves. A listener stands for the real server at that address.
/** @module-tag root */
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ansibleEnvironment, ansibleVersions, openRealServers, writeProject } from '../../lab/ansible-project.ts';
import { checkout } from '../../lab/checkout.ts';
import { prepareDebianImage } from '../../lab/debian-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';

const manifest = `all:
  vars:
    vm_image: local-debian
    vm_cpu: 1
    vm_mem: 1GiB
    vm_disks: []
    vm_boot_timeout: 30m
    vm_provision: [{ name: site, playbook: site.yml, manual: true }]
  hosts:
    web: { ansible_host: 10.10.10.10 }
    absent: { ansible_host: 10.10.10.11 }
`;
const checks = `import pytest, testinfra

def test_node():
    assert testinfra.get_host('ansible://web').check_output('echo $USER@$(hostname)') == 'dba@web'

def test_node_without_a_vm():
    with pytest.raises(RuntimeError):
        testinfra.get_host('ansible://absent').run('true')
`;
const timeoutMs = 30 * 60_000;
const lab = openLab({ manifest, cache: prepareDebianImage(), isolateNetwork: true }).with({ timeoutMs });
let servers;

beforeAll(async () => {
  const tasks = [
    { 'ansible.posix.synchronize': { src: 'sent/', dest: '/root/sent/' } },
    { 'ansible.posix.synchronize': { src: '/root/sent/', dest: join(lab.folder, 'returned'), mode: 'pull' } },
  ];
  writeProject(lab.folder, {
    'site.yml': [{ hosts: 'web', become: true, gather_facts: false, tasks }],
    'ansible.cfg': '[defaults]\ninventory = paddock.yml, paddock-inventory\ntimeout = 120\n',
    'host_vars/web.yml': { ansible_port: 22, ansible_user: 'ops' },
    'test_lab.py': checks,
  });
  symlinkSync(join(checkout, 'dist', 'paddock-inventory.cjs'), join(lab.folder, 'paddock-inventory'));
  await lab.check('up web');
  servers = await openRealServers(lab);
}, timeoutMs);
afterAll(() => lab.close(servers?.close));

test.each(ansibleVersions)(
  'synchronize copies in both directions with the %s Ansible',
  { timeout: timeoutMs },
  async (version) => {
    writeProject(lab.folder, { [`sent/${version}`]: version });
    await lab.check('provision web --step site', { env: ansibleEnvironment(version) });
    expect(await lab.guest('web', `cat /root/sent/${version}`, { sudo: true })).toBe(version);
    expect(readFileSync(join(lab.folder, 'returned', version), 'utf8')).toBe(version);
    expect(servers.takeDialed()).toEqual([]);
  },
);

test.each(ansibleVersions)(
  'testinfra reaches the node through the inventory of the %s Ansible',
  { timeout: timeoutMs },
  async (version) => {
    const pytest = [...lab.enterNetwork, '/usr/bin/python3', '-m', 'pytest', 'test_lab.py'];
    const env = { ...lab.env, ...ansibleEnvironment(version) };
    const { stdout } = await spawnCommand(pytest, { cwd: lab.folder, env, timeoutMs }).finished;
    expect(stdout).toContain('2 passed');
    expect(servers.takeDialed()).toEqual([]);
  },
);
