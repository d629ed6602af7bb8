// The commands that act on several labs, on real disk files.
import { mkdirSync, readdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { manifest, openProjects, persistentDisk } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;
beforeEach(async () => {
  projects = await openProjects(rig);
});
afterEach(() => projects.close());

const plain = manifest('plain');
const verdicts = ({ labs }) => Object.fromEntries(labs.map(({ name, outcome, reason }) => [name, reason ?? outcome]));
const listed = async () => (await projects.check('.', 'list')).labs.map(({ name }) => name);

async function create(directory, text = plain) {
  await projects.write(`${directory}/paddock.yml`, text);
  await projects.check(directory, 'up');
}

test('purge --missing asks, deletes only the labs of deleted projects, and leaves no entry', async () => {
  await projects.repository('shop', plain);
  projects.git('shop', 'worktree', 'add', '.trees/fix');
  for (const directory of ['shop', 'shop/.trees/fix']) await projects.check(directory, 'up');
  await projects.check('shop/.trees/fix', 'clone second --disk-only');
  await projects.check('shop/.trees/fix', 'clone heir --disk-only');
  await projects.write('heir/paddock.yml', plain);
  await projects.check('heir', 'attach heir');
  await projects.write('empty/README', '');
  await projects.check('empty', 'init --image local-base');
  for (const path of ['shop/.trees/fix', 'empty', 'shop/paddock.yml']) projects.remove(path);
  // The working directory's manifest says nothing about other labs.
  await projects.write('here/paddock.yml', manifest('here', { vm_protect: true }));

  const before = projects.data();
  const preview = await projects.check('here', 'purge --missing --dry-run');
  expect(verdicts(preview)).toEqual({ empty: 'planned', fix: 'planned', second: 'planned' });
  expect(preview.labs.find(({ name }) => name === 'fix').diskBytes).toBeGreaterThan(0);
  const refused = await projects.run('here', 'purge --missing');
  expect(refused).toMatchObject({ reason: 'confirmation_required', next: ['paddock purge --missing --yes'] });
  expect((await projects.run('here', 'purge --missing --yes --lab shop')).reason).toBe('usage_error');
  expect(projects.data()).toEqual(before);

  const purged = await projects.check('here', 'purge --missing --yes');
  expect(verdicts(purged)).toEqual({ empty: 'purged', fix: 'purged', second: 'purged' });
  expect(readdirSync(projects.registry).sort()).toEqual(['heir', 'heir.json', 'shop', 'shop.json']);
  expect(rig.host.vms.size).toBe(2);
  // Its root disk is a layer above that of a purged lab.
  await projects.check('heir', 'restart');
  expect((await projects.check('.', 'purge --missing')).labs).toEqual([]);
});

test('purge --missing skips labs with protected data, and projects that may still exist', async () => {
  await create('guarded', manifest('guarded', { vm_protect: true }));
  await create('stored', manifest('stored', { vm_disks: [persistentDisk] }));
  await create('retained', manifest('retained', { vm_disks: [persistentDisk] }));
  await projects.check('retained', 'destroy --yes');
  await projects.repository('mono');
  for (const path of ['volume/unmounted', 'tree/orphan', 'loop/hidden', 'renamed', 'replaced', 'mono/branch']) {
    await projects.write(`${path}/README`, '');
    await projects.check(path, 'init --image local-base');
  }
  for (const path of ['guarded', 'stored', 'retained', 'tree', 'loop', 'mono/branch']) projects.remove(path);
  symlinkSync('loop', projects.at('loop'));
  await projects.move('renamed', 'new-name');
  for (const path of ['volume', 'replaced']) {
    await projects.move(path, `elsewhere/${path}`);
    mkdirSync(projects.at(path));
  }
  const before = [projects.data(), await listed()];
  expect(verdicts(await projects.check('.', 'purge --missing --yes'))).toEqual({
    guarded: 'protected',
    stored: 'persistent_disk',
    retained: 'persistent_disk',
    unmounted: 'parent_missing',
    orphan: 'parent_missing',
    hidden: 'unreadable',
    renamed: 'renamed',
    replaced: 'replaced',
    branch: 'inside_checkout',
  });
  expect([projects.data(), await listed()]).toEqual(before);
});

test('a project that returns before the answer keeps its lab', async () => {
  for (const name of ['back', 'gone']) await create(name);
  await projects.move('back', 'elsewhere/back');
  projects.remove('gone');
  const answer = () => {
    renameSync(projects.at('elsewhere/back'), projects.at('back'));
    return 'purge';
  };
  const env = { ...projects.env, TERM: 'dumb' };
  const result = await runInProcess(['purge', '--missing'], env.HOME, { cwd: projects.at('.'), env, answer });
  expect([result.exit, Object.keys(projects.data())], result.stderr).toEqual([0, ['back']]);
});

test('stop --all-labs reports each lab, and goes on after a failure', async () => {
  for (const name of ['broken', 'idle', 'one', 'two']) await create(name);
  await projects.check('idle', 'stop');
  expect((await projects.check('.', 'completion labs')).names).toEqual(['broken', 'idle', 'one', 'two']);
  expect((await projects.check('.', 'completion images')).names).toEqual(expect.arrayContaining(['local-base', 'u24']));
  const preview = await projects.check('.', 'stop --all-labs --dry-run');
  expect(verdicts(preview)).toEqual({ broken: 'planned', idle: 'unchanged', one: 'planned', two: 'planned' });
  expect((await projects.run('one', 'stop --all-labs a')).reason).toBe('usage_error');
  expect(rig.host.vms.size).toBe(3);

  writeFileSync(join(projects.registry, 'broken', 'remote.json'), 'damaged');
  const result = await projects.run('.', 'stop --all-labs');
  expect(result).toMatchObject({ error: 'partial', reason: 'lab_failed', next: ['paddock stop --lab broken'] });
  expect(result.labs.map(({ outcome }) => outcome)).toEqual(['failed', 'unchanged', 'stopped', 'stopped']);
  expect(rig.host.vms.size).toBe(1);
});
