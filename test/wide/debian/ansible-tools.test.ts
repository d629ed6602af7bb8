// The tools that dial ansible_host themselves. A listener stands for the real server at that address.
/** @module-tag root */
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  ansibleEnvironment,
  ansibleVersions,
  openRealServers,
  writeProject,
} from '../../lab/provision/ansible-project.ts';
import { checkout, program } from '../../lab/checkout.ts';
import { debianManifest, openDebianLab } from '../../lab/images/debian-template.ts';
import { openTerminal } from '../../lab/in-terminal.ts';
import { spawnCommand } from '../../lab/run-command.ts';

const manifest = debianManifest(
  { vm_provision: [{ name: 'site', playbook: 'site.yml', manual: true }] },
  { absent: { ansible_host: '10.10.10.11' } },
);
const checks = `import pytest, testinfra

def test_node():
    assert testinfra.get_host('ansible://meta').check_output('echo $USER@$(hostname)') == 'dba@meta'

def test_node_without_a_vm():
    with pytest.raises(RuntimeError):
        testinfra.get_host('ansible://absent').run('true')
`;
const timeoutMs = 30 * 60_000;
let lab;
let servers;

beforeAll(async () => {
  lab = await openDebianLab();
  const tasks = [
    { 'ansible.posix.synchronize': { src: 'sent/', dest: '/root/sent/' } },
    { 'ansible.posix.synchronize': { src: '/root/sent/', dest: join(lab.folder, 'returned'), mode: 'pull' } },
  ];
  writeProject(lab.folder, {
    'paddock.yml': manifest,
    'site.yml': [{ hosts: 'meta', become: true, gather_facts: false, tasks }],
    'ansible.cfg': '[defaults]\ninventory = paddock.yml, paddock-inventory\ntimeout = 120\n',
    'host_vars/meta.yml': { ansible_port: 22, ansible_user: 'ops' },
    'test_lab.py': checks,
  });
  symlinkSync(join(checkout, 'dist', 'paddock-inventory.cjs'), join(lab.folder, 'paddock-inventory'));
  await lab.check('up meta');
  servers = await openRealServers(lab);
}, timeoutMs);
afterAll(() => lab.close(servers?.close));

test.each(ansibleVersions)(
  'synchronize copies in both directions with the %s Ansible',
  { timeout: timeoutMs },
  async (version) => {
    writeProject(lab.folder, { [`sent/${version}`]: version });
    await lab.check('provision meta --step site', { env: ansibleEnvironment(version) });
    expect(await lab.guest('meta', `cat /root/sent/${version}`, { sudo: true })).toBe(version);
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

test.each(ansibleVersions)(
  'the %s Ansible checks, changes and reboots the node from a terminal',
  { timeout: timeoutMs },
  async (version) => {
    const tasks = [
      { cron: { name: version, special_time: 'yearly', job: 'true' } },
      { reboot: { reboot_timeout: 1500 }, tags: ['never', 'reboot'] },
    ];
    writeProject(lab.folder, { 'cron.yml': [{ hosts: 'all', become: true, gather_facts: false, tasks }] });
    const play = async (args) => {
      const options = { enter: lab.enterNetwork, cwd: lab.folder, env: { ...lab.env, ...ansibleEnvironment(version) } };
      const terminal = openTerminal(`'${process.execPath}' '${program}' ansible-playbook cron.yml ${args}`, options);
      expect(await terminal.ended, terminal.screen()).toBe(0);
      return terminal.screen();
    };
    const bootId = () => lab.guest('meta', 'cat /proc/sys/kernel/random/boot_id');
    const before = await bootId();
    expect(await play('--check --diff')).toContain(`+#Ansible: ${version}`);
    expect(await play('--tags all,reboot')).toContain('changed=2');
    expect(await bootId()).not.toBe(before);
    expect(await play('')).toContain('changed=0');
    expect(servers.takeDialed()).toEqual([]);
  },
);

test('a restore undoes a command, and the image has the bindings of apt', async () => {
  await lab.check('snapshot save clean');
  await lab.check(['ansible', 'all', '-m', 'raw', '-a', 'python3 -c "import apt_pkg" && touch changed']);
  await lab.check('snapshot restore clean --yes');
  expect(await lab.output(['ansible', 'all', '-m', 'raw', '-a', 'test -e changed || echo undone'])).toContain('undone');
});
