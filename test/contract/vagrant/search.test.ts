// The search through the scripts and Ansible files of a lab.
import { expect, test } from 'vitest';
import { convert } from './convert.ts';

const found = ({ findings }, level = 'behavior') =>
  findings
    .filter((each) => each.kind === 'script' && each.level === level)
    .map(({ setting, at }) => `${at.file}:${at.line} ${setting}`);
const ansible = (type = 'ansible', options = '') => `config.vm.provision "${type}", playbook: "site.yml"${options}`;
const tasks = (...lines: string[]) => `- hosts: all\n  tasks:\n${lines.map((line) => `    - ${line}\n`).join('')}`;

test.each(['ansible', 'ansible_local'])('%s leads to every file that the playbook uses, and no other', async (type) => {
  const used = [
    'conf/hosts.ini',
    'conf/group_vars/all/disks.yml',
    'extra.yml',
    'host_vars/default',
    'plays/tasks/Debian.yml',
    'plays/vars/main.yml',
    'plays/files/run.sh',
    'plays/files/called.sh',
    'roles/base/defaults/main.yml',
    'roles/base/templates/fstab.j2',
    'roles/base/files/looped.conf',
    'vendor/dependency/handlers/main.yml',
    'vendor/included/tasks/other.yml',
  ];
  const unused = ['other.yml', 'roles/unused/tasks/main.yml', 'roles/base/README.md', 'roles/base/tests/test.yml'];
  const files = {
    ...Object.fromEntries([...used, ...unused].map((name) => [name, 'disk: /dev/sdb\n'])),
    'roles/base/defaults/main.yml': 'device: /dev/sdb\ndisk:\n  - /dev/sdc\n',
    'plays/files/run.sh': 'wipefs /dev/sdb\n. "$HERE/called.sh"\n',
    'ansible.cfg': '[defaults]\nroles_path = absent:vendor\n',
    'site.yml': '- import_playbook: plays/db.yml\n- { hosts: all, roles: [{ role: base }] }\n',
    'plays/db.yml': `${tasks('include_tasks: "tasks/{{ family }}.yml"', 'script: run.sh now', 'ansible.builtin.include_role: { name: included }')}  vars_files: [vars/main.yml]\n- import_playbook: ../site.yml\n`,
    'roles/base/meta/main.yml': 'dependencies: [dependency]\n',
    'roles/base/tasks/main.yml':
      '- name: Mount /dev/sdd\n  template: src=fstab.j2 dest=/etc/fstab # not /dev/sde\n- { copy: { src: "{{ x }}/y" }, loop: [looped.conf] }\n',
    'roles/base/tasks/again': { link: '.' },
  };
  const result = await convert(ansible(type, ', inventory_path: "conf/hosts.ini", extra_vars: "@extra.yml"'), files);
  expect(found(result).sort()).toEqual(used.map((name) => `${name}:1 /dev/sdb`).sort());
});

test('a script leads to the scripts and playbooks that it calls', async () => {
  const body = `config.vm.synced_folder "ops", "/opt/ops"
    config.vm.provision "file", source: "sent.sh", destination: "~/bin/"
    config.vm.provision "shell", inline: "/opt/ops/disks; bash bin/sent.sh; cat /vagrant/notes; cd /vagrant; ansible-playbook site.yml"`;
  const files = { 'ops/disks': '#!/bin/sh\nfdisk /dev/sdb', 'sent.sh': 'ip a s eth0', notes: '/dev/sdb' };
  const result = await convert(body, { ...files, 'site.yml': tasks('command: wipefs /dev/sdc') });
  expect(found(result)).toEqual(['ops/disks:2 /dev/sdb', 'sent.sh:1 eth0', 'site.yml:3 /dev/sdc']);
});

test("a script that calls the host's loopback interface gets the setting that opens it", async () => {
  const script = 'curl http://10.0.2.2:8001/\nping 10.0.2.20\nping 110.0.2.2\nping 10.0.2.2.';
  const result = await convert('config.vm.provision "shell", path: "run.sh"', { 'run.sh': script });
  expect(found(result)).toEqual(['run.sh:1 10.0.2.2:8001', 'run.sh:4 10.0.2.2']);
  expect(result.text).toContain('vm_host_ports: [8001]');
});

test('the inventory of ansible_local gets its password, and needs no key', async () => {
  const key = '.vagrant/machines/db/virtualbox/private_key';
  const result = await convert(ansible('ansible_local', ', inventory_path: "hosts.ini", limit: "all"'), {
    'site.yml': '',
    'hosts.ini': `web ansible_password=vagrant\ndb ansible_ssh_private_key_file=/vagrant/${key}\n`,
  });
  expect(result.steps.map(({ name }) => name)).toEqual(['password-logins', 'site']);
  expect([found(result), found(result, 'note')]).toEqual([[], ['hosts.ini:1 password login', `hosts.ini:2 ${key}`]]);
});

test("the user's own Ansible files are searched only for Vagrant's logins", async () => {
  const result = await convert('config.ssh.insert_key = false', {
    'ansible.cfg':
      '[defaults]\ninventory = lab\nprivate_key_file = ~/.vagrant.d/insecure_private_key\n; insecure_private_key',
    lab: 'a disk=/dev/sdb ansible_private_key_file=.vagrant/machines/a/libvirt/private_key',
  });
  expect(found(result)).toEqual([
    'ansible.cfg:3 .vagrant.d/insecure_private_key',
    'lab:1 .vagrant/machines/a/libvirt/private_key',
  ]);
  expect(result.text).toContain('paddock-inventory');
});

test.each([
  ['ansible', 'debug: var=ansible_eth0.ipv4', '', ['site.yml:3 eth0']],
  ['ansible', 'debug: var=ansible_eth1.ipv4', 'config.vm.network "private_network", ip: "192.168.56.5"', []],
  ['ansible', 'ansible.posix.synchronize: { src: a, dest: b }', '', ['site.yml:3 synchronize']],
  [
    'ansible_local',
    'copy: src=.vagrant/machines/{{ item }}/virtualbox/private_key',
    '',
    ['site.yml:3 .vagrant/machines/{{ item }}/virtualbox/private_key'],
  ],
  ['ansible_local', 'command: tool .vagrant/cache --token=hunter2 --private_key=own', '', []],
  ['ansible_local', 'synchronize: { src: a, dest: b }', '', []],
  ['ansible', 'git: repo=git@git.test:a', 'config.ssh.forward_agent = true', ['site.yml:3 git@git.test']],
  ['ansible', 'git: repo=git@git.test:a', '', []],
  ['ansible', 'git: repo=https://git.test/a', 'config.ssh.forward_agent = true', []],
])('%s with the task %s and %j', async (type, task, setting, expected) => {
  expect(found(await convert(`${setting}\n${ansible(type)}`, { 'site.yml': tasks(task) }))).toEqual(expected);
});

test.each([
  ['ubuntu/jammy64', '/dev/sdc', '/dev/vdb'],
  ['ubuntu/jammy64', '/dev/sda', '/dev/vda'],
  ['bento/ubuntu-22.04', '/dev/sdc', '/dev/vdc'],
])('in %s, %s becomes %s', async (box, device, name) => {
  const { findings } = await convert(
    `config.vm.box = "${box}"\nconfig.vm.provision "shell", inline: "fdisk ${device}"`,
  );
  expect(findings.find(({ setting }) => setting === device).message).toContain(`is ${name} in a node`);
});

test('the search is bounded, says where it stopped, and survives broken YAML', async () => {
  const filler = `${'x'.repeat(3 << 20)}\n`;
  const result = await convert(ansible(), {
    'site.yml': tasks('copy: src=a', 'copy: src=b', 'include_tasks: deep.yml', 'include_tasks: broken.yml'),
    a: filler,
    b: `${filler}/dev/sdb`,
    'deep.yml': '['.repeat(20_000),
    'broken.yml': '- a: {{ /dev/sdc\n\t"',
  });
  expect([found(result), found(result, 'note')]).toEqual([['broken.yml:1 /dev/sdc'], ['b:0 search']]);
});
