// A lab with vm_ansible. In most tests, a script stands in for Ansible and its plugin.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import * as hostsFile from '../../src/host/network/hosts-file.ts';
import { writeProject } from '../lab/provision/ansible-project.ts';
import { firstRows, releaseTest } from '../setup/tiers.ts';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);
let world;

const task = { task: 'Announce', file: 'site.yml', line: 4 };
const skipped = { ...task, role: null, reason: 'local', detail: null, allow: 'Announce' };
const lines = [
  ...['a', 'b', 'a'].flatMap((host) => [
    { kind: 'skipped', ...skipped, host },
    { kind: 'local', ...task },
  ]),
  { kind: 'override', file: 'vault.yml' },
];
const report = { notRehearsed: [{ ...skipped, hosts: ['a', 'b'] }], localTaskCount: 1, overrides: ['vault.yml'] };
const ansible = `#!/bin/sh
work=$ANSIBLE_INVENTORY_PLUGINS/..
cp report "$work"
grep -E '^(listedTasks|skipsLocalTasks|checksConnections):' "$work/lab.yml"
test ! -e fail`;
const decisions = (skips) => `listedTasks: []\nskipsLocalTasks: ${skips}\nchecksConnections: true\n`;
const node = {
  vm_address: '10.10.10.10',
  vm_alias: 'a.example.com',
  vm_image: 'local-base',
  vm_mem: 256,
  vm_disks: [],
};
const manifest = (vars = {}) => ({ all: { vars, hosts: { a: { ...node, vm_cpu: 1, vm_disk: 1 } } } });
const rehearsal = { vm_ansible: { local_tasks: false } };
const steps = { vm_provision: [{ name: 'site', playbook: 'site.yml', inputs: [] }] };
const write = (files) => writeProject(world.paths.project, files);

async function run(line, { fails = false, cwd = world.paths.project, bin = `${world.paths.project}/bin:` } = {}) {
  const env = { PATH: `${bin}${process.env.PATH}` };
  const { exit, stdout, stderr } = await world.run(['--json', ...line.split(' ')], { cwd, env });
  expect(exit !== 0, `${line}: ${stdout}`).toBe(fails);
  return { ...JSON.parse(stdout), shown: stderr };
}

beforeEach(async () => {
  world = new World(rig);
  await world.paddock(null, `image import ${rig.baseImage} --name base --boot bios`);
  write({
    'bin/ansible-playbook': ansible,
    report: lines.map((line) => `paddock-report: ${JSON.stringify(line)}\n`).join(''),
    'site.yml': [{ hosts: 'all', tasks: [{ name: 'First', ping: {}, tags: ['web'] }] }],
    'paddock.yml': manifest({ ...rehearsal, ...steps }),
  });
});
afterEach(() => world.remove());

releaseTest(
  'steps and commands report, also after a failure, and a cache hit keeps the report in its log',
  async () => {
    const results = [await run('up --cache'), await run('ansible-playbook site.yml')];
    expect((await run('--lab again up --cache')).shown).toMatch(/cache hit[^]*vm_ansible/u);
    expect(JSON.stringify(await run('--lab again logs a --source provision'))).toContain('site.yml:4');
    write({ fail: '' });
    for (const line of ['provision --step site', 'ansible-playbook site.yml'])
      results.push(await run(`--lab project ${line}`, { fails: true }));
    for (const result of results) {
      expect(result.provisioning?.steps.at(-1).playbook ?? result).toMatchObject(report);
      expect(result.shown).toMatch(/vault\.yml[^]*site\.yml:4: Announce[^]*- "Announce"/u);
    }
  },
);

test('a clone keeps local_tasks, although the default manifest lacks it', async () => {
  write({ 'paddock.yml': manifest(steps), 'safe.yml': manifest({ ...rehearsal, ...steps }) });
  await run('up');
  expect((await run('up -f safe.yml')).shown).not.toContain('step site');
  await run('clone copy');
  for (const lab of ['project', 'copy']) {
    expect((await run(`--lab ${lab} ansible-playbook site.yml`)).stdout).toBe(decisions(true));
    expect((await run(`--lab ${lab} provision --step site`, { fails: true })).reason).toBe('usage_error');
  }
  writeProject(world.labDirectory('copy'), { 'paddock-rehearsal/passwords/a/b': 'secret' });
  await run('--lab copy purge --yes');
  expect(existsSync(world.labDirectory('copy'))).toBe(false);
});

releaseTest('a rehearsal and its copies install only qualified names', async () => {
  const install = async (lab) => (await run(`--lab ${lab} ssh-config --install --config config`)).fragment;
  const names = (path) =>
    readFileSync(path, 'utf8')
      .match(/(?<=^Host ).*/gmu)
      .join(' ');
  write({ 'paddock.yml': manifest() });
  await run('up');
  const fragment = await install('project');
  write({ 'paddock.yml': manifest(rehearsal) });
  for (const line of ['up', 'clone copy', 'export lab.tar.gz', '--lab other import lab.tar.gz']) await run(line);
  const copies = [await install('copy'), await install('other')];
  await run('--lab copy stop', { cwd: world.paths.home });
  expect([fragment, ...copies].map(names)).toEqual(['a.project', 'a.copy', 'a.other']);
  const spy = vi.spyOn(hostsFile, 'readHostsFile').mockResolvedValue({ ok: true, value: '' });
  onTestFinished(() => spy.mockRestore());
  const { plan } = await run('--lab copy hosts install --dry-run');
  expect(plan.filter((line) => line.includes('10.10.10.10'))).toEqual([expect.stringMatching(/10\s+a\.copy$/u)]);
  write({ 'paddock.yml': manifest() });
  await run('up');
  expect(names(fragment)).toBe('a.project');
});

test.each(
  firstRows(1, [
    ['--list-hosts', /hosts \(1\):\s+a\n/u],
    ['--syntax-check', /playbook: site/u],
    ['--list-tasks', /First/u],
    ['--list-tag', /web/u],
  ]),
)('the real Ansible runs %s before up, and no lab appears', async (option, output) => {
  expect((await run(`ansible-playbook site.yml ${option}`, { bin: '' })).stdout).toMatch(output);
  expect(readdirSync(world.paths.home).filter((name) => name.startsWith('.paddock'))).toEqual([]);
  expect((await run('ansible-playbook site.yml', { fails: true })).reason).toBe('no_deployment');
});

releaseTest("a list does not use another project's lab", async () => {
  await run('up');
  const cwd = join(world.paths.home, 'second');
  writeProject(cwd, { 'paddock.yml': manifest({ vm_ansible: { local_tasks: true } }), report: '' });
  expect((await run('ansible-playbook site.yml --list-tasks', { cwd })).stdout).toBe(decisions(false));
});

test('server addresses require local_tasks before Ansible runs on the host', async () => {
  const addressed = { ...steps, vm_server_addresses: '203.0.113.11' };
  const expectRefused = async (...commands) => {
    for (const line of commands) {
      const refusal = { reason: 'usage_error', message: expect.stringContaining('vm_server_addresses') };
      expect(await run(line, { fails: true }), line).toMatchObject(refusal);
    }
  };
  write({ 'paddock.yml': manifest(addressed) });
  await expectRefused('up', 'ansible-playbook site.yml');
  expect((await run('up --no-provision')).nodes).toMatchObject([{ action: 'created' }]);
  await run('ansible-playbook site.yml --list-tasks');
  write({ 'paddock.yml': manifest(steps) });
  await expectRefused('provision', 'ansible-playbook site.yml');
  write({ 'paddock.yml': manifest({ ...addressed, vm_ansible: { local_tasks: true } }) });
  await run('up');
  await run('ansible-playbook site.yml');
});
