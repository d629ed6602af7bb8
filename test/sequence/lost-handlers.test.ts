// What a node remembers of lost handlers. Ansible is real, and its tasks need no guest.
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { writeProject } from '../lab/provision/ansible-project.ts';
import { releaseTest } from '../setup/tiers.ts';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);
let world;

const vars = { vm_image: 'local-base', vm_mem: 256, vm_cpu: 1, vm_disk: 1, vm_disks: [] };
const run = (line) => world.paddock(null, line);
const stop = { fail: {} };
const notify = (name) => ({ debug: {}, changed_when: true, notify: name });
const names = ({ lostHandlers = [] }) => lostHandlers.map(({ node, handler }) => `${node} ${handler}`);

function write(tasks) {
  const handlers = ['A', 'B'].map((name) => ({ name, debug: {} }));
  writeProject(world.paths.project, { 'site.yml': [{ hosts: 'all', gather_facts: false, tasks, handlers }] });
}

async function play(tasks, { before = [], after = [] } = {}) {
  write(tasks);
  const result = JSON.parse((await world.run([...before, '--json', 'ansible-playbook', 'site.yml', ...after])).stdout);
  expect(result.exitCode).toBe(tasks.includes(stop) ? 2 : 0);
  return names(result);
}

beforeEach(async () => {
  world = new World(rig);
  world.variables.PATH = process.env.PATH;
  await run(`image import ${rig.baseImage} --name base --boot bios`);
  write([]);
  const vm_provision = [{ name: 'site', playbook: 'site.yml', manual: true }];
  world.writeManifest({ vars: { ...vars, vm_provision }, hosts: { web: { vm_address: '10.10.10.10' } } });
  await run('up');
});
afterEach(() => world.remove());

test('a green run reports a lost handler once', async () => {
  expect(await play([notify('A'), stop])).toEqual(['web A']);
  expect(await play([{ debug: {} }])).toEqual(['web A']);
  expect(await play([{ debug: {} }])).toEqual([]);
});

releaseTest('a resumed run and a playbook without handlers leave the warning to the whole run', async () => {
  await play([notify('A'), stop]);
  expect(await play([{ debug: {} }], { after: ['--start-at-task', 'debug'] })).toEqual(['web A']);
  writeProject(world.paths.project, { 'look.yml': [{ hosts: 'all', gather_facts: false, tasks: [{ debug: {} }] }] });
  expect((await world.run(['--json', 'ansible-playbook', 'look.yml'])).exit).toBe(0);
  expect(await play([{ debug: {} }])).toEqual(['web A']);
  expect(await play([{ debug: {} }])).toEqual([]);
});

releaseTest('commands and steps accumulate lost handlers, until they run', async () => {
  await play([notify('A'), stop]);
  write([notify('B'), { include_tasks: 'stop.yml' }]);
  writeProject(world.paths.project, { 'stop.yml': [stop] });
  const { stdout } = await world.run('provision --step site --json'.split(' '));
  expect(stdout).toMatch(/"noResumeReason": ?"dynamic_include"/u);
  const text = await world.run('provision --step site'.split(' '));
  expect(text.stdout + text.stderr).toMatch(/no resume command/u);
  expect(await play([notify('A')], { after: ['--check'] })).toEqual([]);
  expect((await world.run('--json ansible all -m debug'.split(' '))).exit).toBe(0);
  expect(await play([stop])).toEqual(['web A', 'web B']);
  expect(await play([notify('A')])).toEqual(['web B']);
});

releaseTest('an archive has no list', async () => {
  await play([notify('A'), stop]);
  await run('export lab.tar.gz');
  await run('--lab imported import lab.tar.gz');
  expect(await play([stop], { before: ['--lab', 'imported'] })).toEqual([]);
});

releaseTest('the list follows the disk', async () => {
  await run('snapshot save before');
  await play([notify('A'), stop]);
  await run('snapshot save after');
  await run('snapshot restore before --yes');
  expect(await play([stop])).toEqual([]);
  await run('snapshot restore after --yes');
  expect(await play([stop])).toEqual(['web A']);
  await run('clone copy');
  expect(await play([stop], { before: ['--lab', 'copy'] })).toEqual(['web A']);
  await run('recreate web --yes');
  expect(await play([stop])).toEqual([]);
});
