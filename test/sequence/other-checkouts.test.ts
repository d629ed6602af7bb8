// The labs of several checkouts of one repository.
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { labsOfOtherCheckouts } from '../../src/api/selection/checkouts.ts';
import { selectLab } from '../../src/api/selection/select-lab.ts';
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

test('finds the labs of the same manifest in worktrees and clones, best source first', async () => {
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
