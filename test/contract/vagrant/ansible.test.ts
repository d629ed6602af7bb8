// The limit, the Galaxy roles and the installation of the two Ansible provisioners.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packRole } from '../../fakes/galaxy-role.ts';
import { sampleRows } from '../../setup/tiers.ts';
import { convert } from './convert.ts';

const lastOfTwo = (options: string) =>
  `config.vm.define "a"\nconfig.vm.define("b") { |m| m.vm.provision "ansible", playbook: "site.yml", ${options} }`;
const environment = (home: string) => ({ PATH: process.env.PATH, HOME: home, TMPDIR: home, LANG: 'C.UTF-8' });
const plays = { 'site.yml': '[{ hosts: localhost }, { hosts: "a,b" }]' };
const local = 'localhost ansible_connection=local';

// The last column has the arguments that Vagrant passes.
test.each(
  sampleRows(4, [
    ['limit: nil', '', ['--limit=b']],
    ['limit: "all"', '', ['--limit=all']],
    ['limit: "all"', local, ['--limit=all']],
    ['limit: nil', local, ['--limit=b']],
    ['limit: "all:!localhost"', local, ['--limit=all:!localhost']],
    ['limit: %w[a localhost]', '', ['--limit=a,localhost']],
    ['limit: "all,127.0.0.1"', '', ['--limit=all,127.0.0.1']],
    ['limit: "!a"', '', ['--limit=!a']],
    ['limit: "all,localhost,&a"', '', ['--limit=all,localhost,&a']],
    ['limit: ""', '', ['--limit=']],
    ['limit: "all,localhost", raw_arguments: %w[-vl a]', '', ['--limit=all,localhost', '-vl', 'a']],
    ['raw_arguments: "--limit=all,localhost"', '', ['--limit=b', '--limit=all,localhost']],
  ]),
)('with %s and the further host %j, the step has the hosts that Ansible lists', async (options, host, args) => {
  const files = { ...plays, hosts: `a\nb\n${host}\n` };
  const { steps, differences, root, home } = await convert(lastOfTwo(`inventory_path: "hosts", ${options}`), files);
  const listing = execFileSync('ansible-playbook', ['--list-hosts', '-i', 'hosts', ...args, 'site.yml'], {
    cwd: root,
    env: environment(home),
    stdio: ['ignore', 'pipe', 'pipe'],
    encoding: 'utf8',
  });
  const listed = listing.replace('      127.0.0.1', '      localhost').match(/(?<=^ {6})\w+$/gmu);
  const [{ hosts = ['a', 'b'], localhost = true }] = steps;
  expect([[hosts, localhost ? 'localhost' : []].flat(), differences]).toEqual([listed.sort(), []]);
});

test('a limit in raw_arguments becomes hosts, and the other arguments stay', async () => {
  const { steps, differences } = await convert(lastOfTwo('raw_arguments: %w[--diff -vl a -f 2]'), plays);
  expect([steps, differences]).toEqual([
    [{ name: 'site', hosts: 'a', playbook: 'site.yml', localhost: false, args: ['--diff', '-v', '-f', '2'] }],
    [],
  ]);
});

test.each([
  ['localhost ansible_port=2222', 'ansible inventory_path:4'],
  ['builder ansible_connection=local', 'ansible limit:4'],
])("the host %s does not become the user's computer, and is reported", async (host, difference) => {
  const files = { ...plays, hosts: `a\nb\n${host}\n` };
  const { steps, differences } = await convert(lastOfTwo('inventory_path: "hosts", limit: "all"'), files);
  expect([steps[0].localhost, differences]).toEqual([false, [difference]]);
});

test("a machine named localhost does not become the user's computer", async () => {
  const body = 'config.vm.define "localhost"\nconfig.vm.provision "ansible", playbook: "site.yml", limit: "all"';
  expect((await convert(body, plays)).steps[0].localhost).toBe(false);
});

test.each([
  ['', ['install', '--role-file=my roles.yml', '--roles-path=ops/roles', '--force'], []],
  [
    'galaxy_roles_path: "vendor", galaxy_command: "ansible-galaxy role install -r %{role_file} -p %{roles_path}"',
    ['role', 'install', '-r', 'my roles.yml', '-p', 'vendor'],
    [],
  ],
  ['galaxy_command: "sudo ansible-galaxy install -r %{role_file}"', undefined, ['ansible galaxy_command:3']],
])('the roles of the ansible provisioner with %j', async (options, galaxy, expected) => {
  const body = `config.vm.provision "ansible", playbook: "ops/site.yml", galaxy_role_file: "my roles.yml", ${options}`;
  const { steps, differences } = await convert(body.replace(/, $/u, ''), { 'ops/site.yml': '', 'my roles.yml': '' });
  expect([steps[0].galaxy, differences]).toEqual([galaxy, expected]);
});

test('ansible_local installs the roles before the playbook', async () => {
  const body = `config.vm.provision "ansible_local", playbook: "site.yml", provisioning_path: Dir.pwd, install: false,
    galaxy_role_file: "my roles.yml", galaxy_roles_path: "vendor"`;
  const files = { 'site.yml': '[{ hosts: all, gather_facts: false, roles: [greeter] }]' };
  const { steps, differences, root, home } = await convert(body, files);
  writeFileSync(join(root, 'my roles.yml'), packRole(home, join(home, 'result')));
  execFileSync('bash', ['-ec', steps[0].run], { env: environment(home), stdio: ['ignore', 'pipe', 'pipe'] });
  expect([readFileSync(join(home, 'result'), 'utf8'), differences]).toEqual(['hello\n', []]);
});

test.each([
  ['ID=ubuntu\nID_LIKE=debian\n', ['add-apt-repository -y ppa:ansible/ansible']],
  ['ID=debian\n', []],
])('with %j, ansible_local installs Ansible from the source that Vagrant uses', async (release, first) => {
  const body = 'config.vm.provision "ansible_local", playbook: "site.yml", install_mode: :default, version: "latest"';
  const { steps, differences, home } = await convert(body, plays);
  expect(differences).toEqual([]);
  // Only these stand-ins are on the search path.
  const programs = {
    sudo: 'shift; echo "$*"',
    'apt-get': '',
    grep: `PATH=/usr/bin:/bin exec grep "$1" "$2" ${home}/release`,
  };
  mkdirSync(join(home, 'bin'));
  writeFileSync(join(home, 'release'), release);
  for (const [name, text] of Object.entries(programs))
    writeFileSync(join(home, 'bin', name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  const [installation] = steps[0].run.split('\ncd ');
  const output = execFileSync('/bin/bash', ['-ec', installation], {
    env: { PATH: join(home, 'bin') },
    stdio: ['ignore', 'pipe', 'pipe'],
    encoding: 'utf8',
  });
  expect(output.trim().split('\n')).toEqual([
    ...first,
    'apt-get update -q',
    expect.stringMatching(/install -qy ansible$/u),
  ]);
});
