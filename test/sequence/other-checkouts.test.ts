// The labs of several checkouts of one repository.
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { labsOfOtherCheckouts } from '../../src/lab/selection/checkouts.ts';
import { selectLab } from '../../src/lab/selection/rule.ts';
import { releaseTest } from '../setup/tiers.ts';
import { manifest, openProjects } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;
beforeEach(async () => {
  projects = await openProjects(rig);
});
afterEach(() => projects.close());

const plain = manifest('plain');

async function othersOf(directory, file = null) {
  const { env } = projects;
  const { value } = await selectLab({ env, cwd: projects.at(directory), home: null, lab: null, file, allowNew: true });
  return (await labsOfOtherCheckouts(env, value.lab)).map(({ name }) => name);
}

releaseTest('finds the labs of the same manifest in worktrees and clones, best source first', async () => {
  await projects.write('shop/api/paddock.yml', plain);
  await projects.write('shop/ci.yml', plain);
  await projects.repository('shop', plain);
  await projects.repository('unrelated', plain);
  for (const name of ['fix', 'gone', 'new']) projects.git('shop', 'worktree', 'add', `../${name}`);
  projects.git('.', 'clone', 'shop', 'copy');
  for (const directory of ['shop', 'fix', 'copy', 'gone', 'unrelated', 'shop/api'])
    await projects.check(directory, 'up');
  await projects.check('shop', 'up -f ci.yml --lab ci');
  projects.remove('gone');

  expect(await othersOf('new')).toEqual(['fix', 'shop', 'copy', 'gone']);
  expect(await othersOf('new/api')).toEqual(['api']);
  expect(await othersOf('new', 'ci.yml')).toEqual(['ci']);
  expect(await othersOf('unrelated')).toEqual([]);
  await projects.check('fix', 'destroy --yes');
  expect(await othersOf('shop')).toEqual(['copy', 'gone']);
});

const withPorts = (...ports) => manifest('ports', { vm_ports: ports });
const moves = ({ warningDetails = [] }) => warningDetails.map(({ reason }) => reason);

async function hostPorts(directory) {
  const { forwards } = await projects.check(directory, 'port');
  return forwards.map(({ hostPort }) => hostPort);
}

test('a new checkout leaves the fixed ports to a stopped one, and keeps the ports that it gets', async () => {
  await projects.repository('shop', withPorts('18080:80', '15353:90/udp'));
  projects.git('shop', 'worktree', 'add', '../fix');
  for (const line of ['up', 'stop']) await projects.check('shop', line);
  expect(moves(await projects.check('fix', 'plan'))).toEqual(Array(2).fill('forward_moved_for_checkout'));
  await projects.check('fix', 'up');
  const moved = await hostPorts('fix');
  expect(moved.map((port) => port >= 20_000)).toEqual([true, true]);
  await projects.check('shop', 'start');
  expect(await hostPorts('shop')).toEqual([18_080, 15_353]);

  await projects.check('shop', 'purge --yes');
  for (const line of ['up', 'stop', 'start', 'recreate --yes', 'restart']) {
    await projects.check('fix', line);
    const plan = await projects.check('fix', 'plan');
    expect([await hostPorts('fix'), plan.nodes[0].changes, moves(plan)], line).toEqual([moved, [], []]);
  }
  expect((await projects.check('fix', 'up')).operationId).toBeNull();
});

releaseTest('a forward that is added later moves in the second checkout, but not for an unrelated lab', async () => {
  await projects.repository('shop', plain);
  await projects.repository('unrelated', withPorts('18080:80'));
  projects.git('.', 'clone', 'shop', 'copy');
  for (const directory of ['shop', 'copy']) await projects.check(directory, 'up');
  for (const directory of ['copy', 'shop']) {
    await projects.write(`${directory}/paddock.yml`, withPorts('18080:80'));
    await projects.check(directory, 'up');
  }
  expect(moves(await projects.check('unrelated', 'plan'))).toEqual([]);
  expect(await hostPorts('copy')).toEqual([18_080]);
  expect((await hostPorts('shop'))[0]).toBeGreaterThanOrEqual(20_000);
});
