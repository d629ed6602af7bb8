// Follows "Your own project" in docs/projects.md on mini guests. Each case first shows a symptom, and then applies its remedy.
/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { fetchFile, openInternet } from '../../../lab/network/internet.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withOutsideResolver } from '../../../lab/network/outside.ts';

const plain = openLab({ manifest: '', isolateNetwork: true });
const cwd = join(plain.folder, 'project');
const lab = plain.with({ cwd, under: withOutsideResolver(plain.folder), timeoutMs: 400_000 });
const manifest = join(cwd, 'paddock.yml');
const plays = [];
let internet;

const play = (tasks, keywords = {}) => ({ hosts: 'web', gather_facts: false, tasks, ...keywords });
const inProject = (program, ...args) => execFileSync(program, args, { cwd, env: lab.env, stdio: 'pipe' });

/** Adds a play to site.yml, and returns the function that runs only this play. */
function addPlay(tasks, keywords = {}) {
  const tags = `part${plays.length}`;
  plays.push(play(tasks, { tags, ...keywords }));
  writeProject(cwd, { 'site.yml': plays });
  return (exit = 0) => lab.json(`ansible-playbook -i production site.yml --tags ${tags}`, { exit });
}

function edit(change) {
  const { all } = parse(readFileSync(manifest, 'utf8'));
  change(all);
  writeFileSync(manifest, stringify({ all }));
}

async function apply(change) {
  edit(change);
  await lab.check('up');
}

beforeAll(async () => {
  rmSync(lab.manifest);
  internet = await openInternet(lab.enterNetwork, lab.folder);
  writeProject(cwd, {
    'production/hosts': 'web ansible_host=203.0.113.11\ndb ansible_host=203.0.113.21',
    'production/group_vars/all/vault.yml': 'token: real',
    'bootstrap.yml': [play([{ raw: 'mkdir /srv/app' }], { become: true })],
  });
  writeProject(lab.folder, { password: 'production' });
  inProject('ansible-vault', 'encrypt', '--vault-password-file=../password', 'production/group_vars/all/vault.yml');
  addPlay([], { roles: ['app'] });
});
afterAll(() => lab.close(internet?.stop));

test('one server is converted, and the syntax check finds a missing role before any node boots', async () => {
  const { stdout } = await lab.run('--json init --from production --image local-mini --limit web --rehearsal');
  expect(JSON.parse(stdout)).toMatchObject({ written: true, machines: [{ name: 'web' }] });
  writeProject(cwd, { 'lab/production/group_vars/all/vault.yml': 'token: rehearsal' });
  edit(({ vars }) => (vars.vm_ansible.overrides = 'lab/'));
  const check = 'ansible-playbook site.yml --syntax-check';
  expect(await lab.run(check)).toMatchObject({ exit: 1, stderr: expect.stringContaining("role 'app' was not found") });
  writeProject(cwd, { 'roles/app/tasks/main.yml': [{ raw: 'echo {{ token }} >/srv/app/token', become: true }] });
  await lab.check(check);
  expect(lab.vms()).toEqual([]);
});

test('a step runs the bootstrap playbook, and the node gets the secret of the override', async () => {
  const bootstrap = { name: 'bootstrap', hosts: 'web', playbook: 'bootstrap.yml', args: ['-i', 'production'] };
  await apply(({ vars }) => vars.vm_provision.push(bootstrap));
  await lab.check('ansible-playbook -i production site.yml');
  expect(await lab.guest('web', 'cat /srv/app/token')).toBe('rehearsal\n');
});

test('a download works after the refused host is added to vm_internet, without a restart', async () => {
  const run = addPlay([{ raw: `${fetchFile('files.example.test')} >download` }]);
  await run(2);
  const { refused } = await lab.json('logs --source network');
  expect(refused).toMatchObject([{ destination: 'files.example.test' }]);
  const vms = lab.vms().map(({ pid }) => pid);
  await apply(({ vars }) => vars.vm_internet.push(refused[0].destination));
  await run();
  expect([await lab.guest('web', 'cat download'), lab.vms().map(({ pid }) => pid)]).toEqual(['contents\n', vms]);
});

test('a name resolves after it is added to vm_alias', async () => {
  const run = addPlay([{ raw: 'ping -c 1 pay.example.net' }]);
  expect((await run(2)).refused).toMatchObject([{ protocol: 'dns', destination: 'pay.example.net' }]);
  await apply(({ hosts }) => (hosts.web.vm_alias = ['pay.example.net']));
  expect((await run()).hosts).toMatchObject([{ name: 'web', changed: 1 }]);
});

test('a service binds its address after it is added to vm_server_addresses', async () => {
  const isListening = 'busybox netstat -ltn | grep 203.0.113.99:8080';
  const run = addPlay([{ raw: `${isListening} || (trap '' HUP; busybox httpd -h /etc -p 203.0.113.99:8080)` }]);
  expect((await run(2)).stdout).toContain('Cannot assign requested address');
  await apply(({ hosts }) => hosts.web.vm_server_addresses.push('203.0.113.99'));
  await run();
  expect(await lab.guest('web', 'busybox wget -qO- http://203.0.113.99:8080/hostname')).toBe('web\n');
});
