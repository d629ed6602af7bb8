// The commands that act on several labs, on real disk files.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { system } from '../../src/host/system/platform.ts';
import { encodeProcessIdentity } from '../../src/host/system/process-identity.ts';
import { releaseTest } from '../setup/tiers.ts';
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

async function addWorktree(directory, text = plain) {
  projects.git('shop', 'worktree', 'add', '--detach', projects.at(directory));
  await create(directory, text);
}

const removeWorktree = (directory) => projects.git('shop', 'worktree', 'remove', '--force', projects.at(directory));

test('purge --missing asks, deletes only the labs of removed worktrees, and leaves no entry', async () => {
  await projects.repository('shop', plain);
  projects.git('shop', 'worktree', 'add', '.trees/fix');
  for (const directory of ['shop', 'shop/.trees/fix']) await projects.check(directory, 'up');
  await projects.check('shop/.trees/fix', 'clone second --disk-only');
  await projects.check('shop/.trees/fix', 'clone heir --disk-only');
  await projects.write('heir/paddock.yml', plain);
  await projects.check('heir', 'attach heir');
  removeWorktree('shop/.trees/fix');
  projects.remove('shop/paddock.yml');
  // The working directory's manifest says nothing about other labs.
  await projects.write('here/paddock.yml', manifest('here', { vm_protect: true }));

  const before = projects.data();
  const preview = await projects.check('here', 'purge --missing --dry-run');
  expect(verdicts(preview)).toEqual({ fix: 'planned', second: 'planned' });
  expect(preview.labs.find(({ name }) => name === 'fix').diskBytes).toBeGreaterThan(0);
  const refused = await projects.run('here', 'purge --missing');
  expect(refused).toMatchObject({ reason: 'confirmation_required', next: ['paddock purge --missing --yes'] });
  expect((await projects.run('here', 'purge --missing --yes --lab shop')).reason).toBe('usage_error');
  expect(projects.data()).toEqual(before);

  const purged = await projects.check('here', 'purge --missing --yes');
  expect(verdicts(purged)).toEqual({ fix: 'purged', second: 'purged' });
  expect(readdirSync(projects.registry).sort()).toEqual(['heir', 'heir.json', 'shop', 'shop.json']);
  expect(rig.host.vms.size).toBe(2);
  // Its root disk is a layer above that of a purged lab.
  await projects.check('heir', 'restart');
  expect((await projects.check('.', 'purge --missing')).labs).toEqual([]);
});

test('purge --missing keeps labs with protected data', async () => {
  await projects.repository('shop');
  await addWorktree('guarded', manifest('guarded', { vm_protect: true }));
  for (const name of ['stored', 'retained']) await addWorktree(name, manifest(name, { vm_disks: [persistentDisk] }));
  await projects.check('retained', 'destroy --yes');
  for (const name of ['guarded', 'stored', 'retained']) removeWorktree(name);
  await expectKept({ guarded: 'protected', stored: 'persistent_disk', retained: 'persistent_disk' });
});

async function expectKept(reasons) {
  const before = [projects.data(), await listed()];
  const result = await projects.check('.', 'purge --missing --yes');
  expect(verdicts(result)).toEqual(reasons);
  for (const { name, message } of result.labs) expect(message).toContain(`paddock purge --lab ${name}`);
  expect([projects.data(), await listed()]).toEqual(before);
}

releaseTest('purge --missing keeps the labs of worktrees that may still exist', async () => {
  await projects.repository('shop');
  for (const name of ['git-moved', 'pruned', 'far', 'again', 'outer']) await addWorktree(name);
  await projects.check('pruned', 'clone second --disk-only');
  await create('outer/api');
  projects.git('shop', 'worktree', 'move', '../git-moved', '.tree');
  await projects.move('pruned', 'archive/pruned');
  await projects.move('outer/api', 'archive/api');
  projects.git('shop', 'worktree', 'prune');
  // This is how `mv` crosses file systems.
  cpSync(projects.at('far'), projects.at('archive/far'), { recursive: true });
  projects.remove('far');
  removeWorktree('again');
  projects.git('shop', 'worktree', 'add', '../again');
  const moved = { pruned: 'moved', second: 'moved', api: 'unproven' };
  await expectKept({ ...moved, 'git-moved': 'still_listed', far: 'still_listed', again: 'replaced' });
});

releaseTest('purge --missing keeps the labs of a repository that has moved to another file system', async () => {
  await projects.repository('shop', plain);
  await projects.check('shop', 'up');
  await addWorktree('shop/fix');
  cpSync(projects.at('shop'), projects.at('archive/shop'), { recursive: true });
  projects.remove('shop');
  await expectKept({ shop: 'unproven', fix: 'repository_missing' });
  projects.git('.', 'clone', 'archive/shop');
  await expectKept({ shop: 'replaced', fix: 'repository_missing' });
});

releaseTest(
  'a record without the marks of its worktree proves nothing until a command there completes it',
  async () => {
    await projects.repository('shop');
    for (const name of ['old', 'used']) {
      await addWorktree(name);
      const path = join(projects.registry, `${name}.json`);
      const record = {
        ...JSON.parse(readFileSync(path, 'utf8')),
        worktree: undefined,
        parent: '1:1',
        isCheckout: true,
      };
      writeFileSync(path, JSON.stringify(record));
      rmSync(join(projects.registry, `${name}.worktree`), { force: true });
    }
    await projects.check('used', 'status');
    for (const name of ['old', 'used']) removeWorktree(name);
    expect(verdicts(await projects.check('.', 'purge --missing --yes'))).toEqual({ old: 'unproven', used: 'purged' });
  },
);

test.each(['purge --yes', 'purge --missing --yes'])(
  '%s deletes the disks that a killed copy has left',
  async (line) => {
    await projects.write('fix/paddock.yml', plain);
    const self = system.createProcesses().self();
    const [dead, live] = [{ ...self, pid: spawnSync('true').pid }, self].map(
      (owner) => `.paddock-part-${encodeProcessIdentity(owner)}-00`,
    );
    for (const name of [dead, live]) mkdirSync(join(projects.registry, name), { recursive: true });
    writeFileSync(join(projects.registry, dead, 'frozen.qcow2'), 'secret');
    await projects.check('fix', line);
    expect(readdirSync(projects.registry)).toEqual([live]);
  },
);

releaseTest('a worktree that returns before the answer keeps its lab', async () => {
  await projects.repository('shop');
  for (const name of ['back', 'gone']) await addWorktree(name);
  for (const name of ['back', 'gone']) removeWorktree(name);
  const answer = () => {
    projects.git('shop', 'worktree', 'add', '../back');
    return 'purge';
  };
  const result = await projects.onTerminal('.', 'purge --missing', answer);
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
