// `up --from` between checkouts whose manifests differ, and its offer on a terminal.
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { releaseTest } from '../setup/tiers.ts';
import { manifest, openProjects, persistentDisk, workdirShare } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;
beforeEach(async () => {
  projects = await openProjects(rig);
});
afterEach(() => projects.close());

const step = { name: 'tools', run: 'fill 8388608 1' };
const check = (...args) => projects.check(...args);
const expectRefusal = (...args) => projects.expectRefusal(...args);
const withSteps = (text, steps = [step]) =>
  text.replace('"hosts"', `"vars":${JSON.stringify({ vm_provision: steps })},"hosts"`);
const node = (variables = {}) => withSteps(manifest('node', { ...workdirShare(), ...variables }));
const actions = ({ nodes }) => nodes.map(({ name, action }) => `${name} ${action}`);

async function openCheckouts(source = node(), copy = source) {
  await projects.repository('shop', source);
  await check('shop', 'up');
  projects.git('.', 'clone', 'shop', 'fix');
  await projects.write('fix/paddock.yml', copy);
}

const isCopy = async (directory) =>
  (await check(directory, 'history')).operations.some(({ command }) => command === 'clone');

test('the copy has the sizes, disks and steps of its own manifest, as its plan says', async () => {
  const larger = { vm_cpu: 2, vm_disk: '2GiB', vm_disks: [{ path: '/logs', size: '64MiB' }], vm_nics: ['dmz'] };
  const steps = [step, { name: 'more', run: 'fill 8392704 2' }];
  await openCheckouts(node({ vm_disks: [persistentDisk] }), withSteps(manifest('larger', larger), steps));
  const before = projects.data();
  const plan = await check('fix', 'plan --from shop');
  expect(plan.steps.map(({ name, nodes: [{ willRun }] }) => [name, willRun])).toEqual([
    ['tools', false],
    ['more', true],
  ]);
  expect([plan.next, projects.data()]).toEqual([[expect.stringContaining('--from shop')], before]);
  await expectRefusal('fix', `up --from shop --expect-plan ${(await check('fix', 'plan')).planHash}`, 'plan_changed');
  expect(actions(await check('fix', `up --from shop --expect-plan ${plan.planHash}`))).toEqual(['a created']);
  for (const directory of ['fix', 'shop']) await check(directory, 'plan --exit-code');
});

releaseTest('only the nodes of both sides are copied, and the others of the manifest are built', async () => {
  const withSecond = (nodename, address) => {
    const { all } = JSON.parse(node().split('\n')[1]);
    all.hosts[address] = { ...all.hosts['10.10.10.10'], nodename, vm_shares: [] };
    return JSON.stringify({ all });
  };
  await openCheckouts(withSecond('old', '10.10.10.11'), withSecond('new', '10.10.10.11'));
  expect(actions(await check('fix', 'up --from shop'))).toEqual(['a created', 'new created']);
  for (const directory of ['fix', 'shop']) await check(directory, 'plan --exit-code');
});

releaseTest('a forward of the source moves, and a new one keeps its port', async () => {
  await openCheckouts(node({ vm_ports: ['28731:80'] }), node({ vm_ports: ['28731:80', '28732:81'] }));
  expect((await check('fix', 'plan --from shop')).blocked).toEqual([]);
  const [{ ports }] = (await check('fix', 'up --from shop')).nodes;
  expect(['28731', '28732'].map((port) => JSON.stringify(ports).includes(port))).toEqual([false, true]);
  await check('fix', 'plan --exit-code');
});

test('a manifest that needs new nodes, or would open a closed one, is refused before the source is touched', async () => {
  await openCheckouts(node({ vm_internet: false }));
  for (const variables of [{ vm_internet: false, vm_disk: '512MiB' }, { vm_internet: false, nodename: 'b' }, {}]) {
    await projects.write('fix/paddock.yml', node(variables));
    for (const command of ['plan', 'up']) await expectRefusal('fix', `${command} --from shop`, 'source_differs');
  }
  expect(await isCopy('shop')).toBe(false);
  expect((await projects.onTerminal('fix', 'up', 'y')).stderr).not.toContain('[Y/n]');
});

test('a lab with nodes is never replaced, and a repeated command only applies the manifest', async () => {
  await openCheckouts();
  await expectRefusal('fix', 'up --from shoe', 'lab_unknown');
  await expectRefusal('fix', 'up --from shop --cache', 'usage_error');
  await expectRefusal('shop', 'up --from shop', 'usage_error');
  await check('fix', 'up');
  expect(await isCopy('fix')).toBe(false);
  await expectRefusal('fix', 'up --from shop', 'lab_not_empty');
  await check('fix', 'purge --yes');
  await check('fix', 'up --from shop');
  const before = projects.data();
  expect([actions(await check('fix', 'up --from shop')), projects.data()]).toEqual([['a none'], before]);
});

releaseTest("the advice for a source that cannot be saved names the source's lab", async () => {
  await openCheckouts();
  await check('shop', 'fault pause a');
  await check('fix', (await expectRefusal('fix', 'up --from shop', 'source_not_copied')).next[0]);
  await check('fix', 'up --from shop');
});

releaseTest('a terminal offers the copy to a checkout without a lab', async () => {
  await openCheckouts();
  for (const [answer, copies] of Object.entries({ n: false, y: true })) {
    expect(await projects.onTerminal('fix', 'up', answer)).toMatchObject({
      exit: 0,
      stderr: expect.stringContaining('secrets'),
    });
    expect(await isCopy('fix')).toBe(copies);
    expect((await projects.onTerminal('fix', 'up', answer)).stderr).not.toContain('[Y/n]');
    await check('fix', 'purge --yes');
  }
});
