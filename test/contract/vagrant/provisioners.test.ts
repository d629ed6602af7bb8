import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { convert } from './convert.ts';

const machines = (names: string, body: string) =>
  `%w[${names}].each_with_index do |name, i|\n config.vm.define name do |m|\n${body}\n end\nend`;
const outline = (steps) => steps.map((step) => [step.run ?? step.copy ?? step.playbook, step.hosts, step.serial]);

test('equal steps merge across the steps of one machine', async () => {
  const body = machines(
    'a b c',
    'm.vm.provision "shell", inline: "base"\nm.vm.provision "shell", inline: "init" if i == 0',
  );
  expect(outline((await convert(body)).steps)).toEqual([
    ['base', undefined, true],
    ['init', 'a', true],
  ]);
});

test('an upload merges across other machines, but stays after the steps of its own', async () => {
  const upload = 'm.vm.provision "file", source: "f", destination: "$HOME/f"';
  const body = machines(
    'a b c',
    `m.vm.provision "shell", inline: "first" if i == 2\n${upload}\nm.vm.provision "shell", inline: name.upcase`,
  );
  const { steps } = await convert(body, { f: '' });
  expect(steps.map((step) => `${step.run ?? step.to} ${step.hosts}`)).toEqual([
    '~/f a,b',
    'A a',
    'B b',
    'first c',
    '~/f c',
    'C c',
  ]);
});

test.each([
  ['path: "a.sh", args: "-x $HOME", privileged: false', { script: 'a.sh', args: '-x $HOME', login: true }],
  [
    'path: "a.sh", args: [1, "a b"], env: { N: 2 }, reboot: true',
    { script: 'a.sh', args: ['1', 'a b'], env: { N: '2' }, sudo: true, login: true, reboot: true },
  ],
  [
    `path: "a.sh", args: ["$HOME", 'say "x"'], run: "always"`,
    { script: 'a.sh', args: '"$HOME" "say "\\""x"\\"""', sudo: true, login: true, rerun: 'always' },
  ],
  [
    'inline: "  false\\n    true\\n", run: "never"',
    { run: '#!/bin/bash\nfalse\n  true\n', sudo: true, login: true, manual: true },
  ],
  ['inline: " cat <<E\\n  x\\nE\\n"', { run: '#!/bin/bash\n cat <<E\n  x\nE\n', sudo: true, login: true }],
  [
    'inline: "make", env: { PATH: "$PATH:/opt" }',
    { run: '#!/bin/bash\nexport PATH="$PATH:/opt"\nmake\n', sudo: true, login: true },
  ],
])('a shell provisioner with %s', async (options, fields) => {
  const { steps, differences } = await convert(`config.vm.provision "shell", ${options}`, { 'a.sh': 'true' });
  expect([steps, differences]).toEqual([[{ name: expect.any(String), ...fields }], []]);
});

test.each([
  ['conf', '/tmp/x', 'conf/'],
  ['conf', '/tmp/x/', 'conf'],
  ['conf/.', '/tmp/x/', 'conf/'],
])('the upload of %s to %s copies %s', async (source, to, copy) => {
  const { steps } = await convert(`config.vm.provision "file", source: "${source}", destination: "${to}"`, {
    'conf/a': '',
  });
  expect(steps).toMatchObject([{ copy, to }]);
});

test('a device name in a script is reported with the line of the script', async () => {
  const { findings } = await convert('config.vm.provision "shell", path: "a.sh"', {
    'a.sh': '# /dev/sdc\npvcreate /dev/sdb1\n',
  });
  expect(findings.filter(({ kind }) => kind === 'script')).toMatchObject([
    { setting: '/dev/sdb', at: { file: 'a.sh', line: 2 } },
  ]);
});

test.each([
  ['the last machine', 'if i == 2'],
  ['every machine', ''],
])('a playbook for all hosts on %s runs once, at the end', async (_, condition) => {
  const body = machines(
    'a b c',
    `m.vm.provision "shell", inline: "base"\nm.vm.provision "ansible", playbook: "site.yml", limit: "all" ${condition}`,
  );
  expect(outline((await convert(body, { 'site.yml': '' })).steps)).toEqual([
    ['base', undefined, true],
    ['site.yml', undefined, undefined],
  ]);
});

test('playbooks keep the machine names, groups, variables and options', async () => {
  const body = machines(
    'web1 web2 Db_1',
    `m.vm.hostname = "host#{i}"
    m.vm.provision "ansible" do |ansible|
      ansible.playbook = "site.yml"
      ansible.groups = { "web" => ["web[1:3]"], "app:children" => %w[web absent], "web:vars" => { "port" => "80" } }
      ansible.host_vars = { "Db_1" => { "primary" => "True", "ansible_ssh_user" => "root" } }
      ansible.extra_vars = { debug: false, home: "{{ base }}/x" }
      ansible.tags = %w[a b]
      ansible.become = true
    end`,
  );
  const { hosts, children, steps, differences } = await convert(body, { 'site.yml': '' });
  expect(hosts.Db_1).toEqual({ ansible_host: '192.168.56.12', nodename: 'host2', primary: true });
  expect(children).toEqual({
    web: { hosts: { web1: null, web2: null }, vars: { port: 80 } },
    app: { children: { web: null } },
  });
  const step = {
    name: 'site',
    playbook: 'site.yml',
    localhost: false,
    args: ['--tags=a,b'],
    extra_vars: { debug: false, home: '{{ base }}/x' },
  };
  expect([steps, differences]).toEqual([[{ ...step, become: true, serial: true }], []]);
});

test.each([
  ['INI', '[web]\n10.9.0.10\n[db]\nstore ansible_host=10.9.0.11 # comment\n[db:vars]\nx=1\n'],
  ['YAML', 'web: { hosts: { 10.9.0.10: } }\ndb: { hosts: { store: { ansible_host: 10.9.0.11 } } }\n'],
])("the project's %s inventory gives the hosts their names", async (_, inventory) => {
  const body = machines(
    'a b',
    `m.vm.network "private_network", ip: "10.9.0.1#{i}"
    m.vm.provision "ansible", playbook: "site.yml", inventory_path: "hosts", limit: "all:!db" if i == 1`,
  );
  const { hosts, steps, differences } = await convert(body, { 'site.yml': '', hosts: inventory });
  expect(hosts).toEqual({ '10.9.0.10': { nodename: 'a' }, store: { ansible_host: '10.9.0.11', nodename: 'b' } });
  expect([steps, differences]).toMatchObject([[{ hosts: 'a', args: ['--inventory', 'hosts'] }], []]);
});

test('the script of ansible_local runs the playbook under the name of the machine', async () => {
  const playbook = `[{ hosts: web, gather_facts: false, tasks: [copy: { dest: seen, content: "{{ inventory_hostname }} {{ port }} {{ word }}" }] }]`;
  const body = machines(
    'Web_1',
    `m.vm.provision "ansible_local", playbook: "site.yml", provisioning_path: Dir.pwd, install: false,
    groups: { web: ["Web_1"], "web:vars": { port: 80 } }, extra_vars: { word: "it's" }`,
  );
  const { steps, root, home } = await convert(body, { 'site.yml': playbook });
  const env = { PATH: process.env.PATH, HOME: home, TMPDIR: home, LANG: 'C.UTF-8' };
  execFileSync('bash', ['-ec', steps[0].run], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  expect(readFileSync(join(root, 'seen'), 'utf8')).toBe("Web_1 80 it's");
});

test.each([
  ['apt-get -y install nginx; apt-get update', ['package-lists']],
  ['apt -q update && apt install nginx', []],
  ['sshpass -p vagrant ssh other', ['password-logins']],
])('the script %s gets what a box would have provided', async (script, added) => {
  const { steps } = await convert('config.vm.provision "shell", path: "a.sh"', { 'a.sh': script });
  expect(steps.map(({ name }) => name)).toEqual([...added, 'a']);
});

test.each([
  ['ansible', 'apt: { name: nginx }', ['web', 'control']],
  ['ansible', 'ansible.builtin.package: { name: nginx }', ['web', 'control']],
  ['ansible', 'apt: { name: nginx, update_cache: true }', []],
  ['ansible_local', 'apt: { name: nginx }', ['web']],
  ['ansible_local', 'ping:', []],
])('a playbook of %s with the task "%s" gets package lists on %j', async (type, task, expected) => {
  const body = `config.vm.define "web"
    config.vm.define("el") { |m| m.vm.box = "rockylinux/9" }
    config.vm.define("control") { |m| m.vm.provision "${type}", playbook: "site.yml", limit: "all" }`;
  const { steps } = await convert(body, { 'site.yml': `- hosts: all\n  tasks:\n    - ${task}\n` });
  const hosts = steps.filter(({ name }) => name === 'package-lists').flatMap((step) => step.hosts);
  expect(hosts).toEqual(expected);
});

test('a named provisioner that only reboots is no difference', async () => {
  const { steps, differences } = await convert('config.vm.provision "shell", name: "restart", inline: "reboot"');
  expect([steps, differences]).toMatchObject([[{ reboot: true }], []]);
});
