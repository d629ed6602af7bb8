// Fixed cases of the rule that chooses a lab.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { readDynamicInventory } from '../../src/operations/dynamic-inventory.ts';
import { firstRows, releaseTest } from '../setup/tiers.ts';
import { manifest, openProjects, persistentDisk, workdirShare } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;
let check;
beforeEach(async () => {
  projects = await openProjects(rig);
  ({ check } = projects);
});
afterEach(() => projects.close());

const plain = manifest('plain', { vm_disks: [persistentDisk] });
const working = manifest('working', workdirShare());

const labOf = async (directory, env = {}) => (await check(directory, 'status', env)).lab;
const labs = () => Object.keys(projects.data()).sort();
const names = async () => (await check('.', 'list')).labs.map(({ name }) => name).sort();
const recordPath = (lab) => join(projects.registry, `${lab}.json`);
const record = (lab) => JSON.parse(readFileSync(recordPath(lab), 'utf8'));

/** Runs the commands that erase the most, and expects that no lab has lost anything. */
async function expectNoAccess(directory, env = {}) {
  const before = projects.data();
  for (const line of ['destroy --yes --delete-persistent', 'purge --yes']) await projects.run(directory, line, env);
  expect(projects.data(), directory).toEqual(before);
  expect(await inventoryHosts(directory, env), directory).toEqual([]);
}

async function inventoryHosts(directory, env = {}) {
  const caller = { env: { ...projects.env, ...env }, cwd: projects.at(directory), streams: {} };
  const { inventory } = await readDynamicInventory({ ...caller, signal: new AbortController().signal });
  return (inventory.lab?.hosts ?? []).filter(({ connection }) => connection !== null).map(({ address }) => address);
}

describe.each(
  firstRows(1, [
    ['with', working],
    ['without', plain],
  ]),
)('a project %s workdir', (_name, text) => {
  beforeEach(async () => {
    await projects.repository('shop', text);
    await check('shop/src', 'up');
  });

  test('is out of reach of other directories, checkouts and worktrees', async () => {
    expect([labs(), await inventoryHosts('shop/src')]).toEqual([['shop'], ['10.10.10.10']]);
    await projects.repository('blog');
    await projects.write('vagrant/Vagrantfile', '');
    await projects.write('shop/api/paddock.yml', text);
    projects.git('.', 'clone', 'shop', 'clone');
    projects.git('shop', 'worktree', 'add', '../fix');
    projects.git('shop', 'worktree', 'add', 'tree');
    projects.remove('shop/tree/paddock.yml');
    for (const directory of ['.', 'blog', 'vagrant', 'shop/api', 'clone', 'fix/src', 'shop/tree'])
      await expectNoAccess(directory);
    expect(await projects.run('fix', 'cp src/NAME a:')).toMatchObject({ reason: 'no_deployment' });
    await check('fix', 'up');
    expect([labs(), await labOf('fix'), await labOf('shop')]).toEqual([['fix', 'shop'], 'fix', 'shop']);
  });

  releaseTest('includes its submodules, and other repositories only in its share', async () => {
    await projects.repository('library');
    projects.git('shop', '-c', 'protocol.file.allow=always', 'submodule', 'add', '../library');
    await projects.repository('shop/vendor');
    expect([await labOf('shop/library/src'), await labOf('shop/vendor/src')]).toEqual([
      'shop',
      text === working ? 'shop' : 'vendor',
    ]);
    const before = projects.data();
    for (const directory of ['shop/library/src', ...(text === working ? ['shop/vendor'] : [])])
      for (const line of ['purge --yes', 'destroy --purge --yes', 'recreate --yes', 'snapshot restore one --yes'])
        expect(await projects.run(directory, line), line).toMatchObject({ reason: 'lab_name_required' });
    await projects.run('shop/vendor', 'purge --yes');
    expect(projects.data()).toEqual(before);
    await check('shop/library', 'recreate --yes -f ../paddock.yml');
    await check('shop/library', (await projects.run('shop/library', 'purge --yes')).next[0].replace(' --json', ''));
    expect(labs()).toEqual([]);
  });

  test('is followed after a move, which only a command that may write records', async () => {
    await check('shop', 'clone trial --disk-only --writable-shares');
    await projects.move('shop', 'elsewhere/moved');
    for (const line of ['plan', 'validate', 'destroy --dry-run']) await check('elsewhere/moved/src', line);
    expect(record('shop').project).toBe(projects.at('shop'));
    await projects.write('shop/paddock.yml', text);
    await expectNoAccess('shop');
    expect(await labOf('elsewhere/moved/src')).toBe('shop');
    for (const lab of ['shop', 'trial']) expect(record(lab).project).toBe(projects.at('elsewhere/moved'));
  });

  test('keeps its lab when a new worktree takes its path', async () => {
    projects.git('shop', 'worktree', 'add', '../fix');
    await check('fix', 'up');
    projects.git('shop', 'worktree', 'move', '../fix', '../fix-old');
    projects.git('shop', 'worktree', 'add', '../fix', '-b', 'fix2');
    await expectNoAccess('fix');
    await check('fix', 'up');
    expect([await labOf('fix'), await labOf('fix-old')]).toEqual(['fix-2', 'fix']);
  });

  releaseTest('passes its lab to a new clone at its path only through attach', async () => {
    const before = projects.data();
    projects.git('.', 'clone', 'shop', 'backup');
    projects.remove('shop');
    await projects.repository('shop', text);
    await expectNoAccess('shop');
    expect(await check('shop', 'plan')).toMatchObject({ lab: 'shop-2' });
    projects.remove('shop');
    projects.git('.', 'clone', 'backup', 'shop');
    await expectNoAccess('shop');
    expect((await check('shop', 'status')).stderr).toContain(`paddock attach shop ${projects.at('shop')}`);
    for (const line of ['--json exec -- true', 'up'])
      expect((await projects.run('shop', line)).stderr).toContain(`paddock attach shop ${projects.at('shop')}`);
    expect(await labOf('shop')).toBe('shop-2');
    for (const line of ['purge --yes', 'attach shop']) await check('shop', line);
    expect([await labOf('shop'), projects.data()]).toEqual(['shop', before]);
  });
});

describe('with the lab shop', () => {
  beforeEach(async () => {
    await projects.repository('shop', plain);
    await check('shop', 'up');
  });

  test.each(firstRows(1, ['purge --yes', 'status', 'up', 'import lab.tar.gz']))(
    '%s outside every project names it',
    async (line) => {
      const { reason, message, next } = await projects.run('.', line);
      expect([reason, next.at(-1)]).toEqual(['lab_not_selected', 'paddock list']);
      expect(message).toContain(`shop (${projects.at('shop')})`);
      expect(message).toContain(`paddock --lab shop ${line}`);
    },
  );

  test('a deleted working directory must name the lab', async () => {
    expect(await projects.run(null, 'purge --yes')).toMatchObject({ reason: 'lab_not_selected' });
    await check(null, 'purge --yes --lab shop');
  });

  test('purge releases the name, and purge and forget succeed for a name that is gone', async () => {
    await check('.', 'destroy --purge --yes --lab shop');
    expect([await names(), readdirSync(projects.registry)]).toEqual([[], []]);
    for (const line of ['forget shop', 'purge --yes --lab shop']) await check('.', line);
    await projects.write('other/shop/paddock.yml', plain);
    await check('other/shop', 'up');
    expect(record('shop').project).toBe(projects.at('other/shop'));
    await expectNoAccess('shop');
  });

  test.each(
    firstRows(1, [['clone trial --disk-only'], ['up --lab trial'], ['up --lab trial', 'attach trial', 'attach shop']]),
  )('a repeated purge spares the lab from %s', async (...lines) => {
    for (const line of [...lines, 'purge --yes']) await check('shop', line);
    await expectNoAccess('shop');
    expect((await check('shop', 'status')).stderr).toContain('paddock attach trial');
    await check('shop', 'up');
    expect([labs(), await labOf('shop')]).toEqual([['shop', 'trial'], 'shop']);
  });

  test("a repeated purge in a directory without a manifest spares the enclosing project's lab", async () => {
    await projects.write('shop/api/paddock.yml', plain);
    await check('shop/api', 'up');
    projects.remove('shop/api/paddock.yml');
    await check('shop/api', 'purge --yes');
    await expectNoAccess('shop/api');
    expect([labs(), await names()]).toEqual([['shop'], ['api', 'shop']]);
  });

  test("an import from a nested project does not fill the enclosing project's lab", async () => {
    await check('shop', 'stop');
    await check('shop', 'export ../lab.tar.gz');
    await check('shop', 'destroy --yes --delete-persistent');
    await projects.write('shop/api/paddock.yml', plain);
    expect(await projects.run('shop/api', 'import ../../lab.tar.gz --lab shop')).toMatchObject({
      reason: 'lab_name_taken',
    });
  });

  releaseTest('-f selects the project of its manifest', async () => {
    await projects.write('shop/test/lab.yml', plain);
    await projects.write('loose.yml', plain);
    await projects.repository('labs');
    for (const name of ['a', 'b']) await projects.write(`labs/${name}/lab.yml`, plain);
    const selected = async (directory, file) => (await check(directory, `plan -f ${projects.at(file)}`)).lab;
    expect(await selected('labs', 'shop/test/lab.yml')).toBe('shop');
    expect(await selected('shop', 'loose.yml')).toBe('shop');
    expect([await selected('labs/a', 'labs/a/lab.yml'), await selected('labs', 'labs/b/lab.yml')]).toEqual([
      'a',
      'labs',
    ]);
  });

  releaseTest(
    'another checkout of the repository may apply its manifest by name, and another project only with -f',
    async () => {
      projects.git('.', 'clone', 'shop', 'job');
      await projects.repository('blog', plain);
      await check('job', 'up', { PADDOCK_LAB: 'shop' });
      expect(await projects.run('blog', 'up --lab shop')).toMatchObject({ reason: 'lab_name_taken' });
      await check('blog', 'up --lab shop -f paddock.yml');
      expect([labs(), record('shop').project]).toEqual([['shop'], projects.at('shop')]);
    },
  );

  releaseTest("the name . is the project's lab", async () => {
    expect(await labOf('shop', { PADDOCK_LAB: '.' })).toBe('shop');
    expect(await check('shop', 'status --lab .', { PADDOCK_LAB: 'other' })).toMatchObject({ lab: 'shop' });
  });

  releaseTest('NODE.LAB selects it from anywhere, but only before --', async () => {
    await check('shop', 'stop');
    expect(await projects.run('.', '--json exec a.shop -- x')).toMatchObject({ next: ['paddock --lab shop start a'] });
    expect(await projects.run('.', '--json exec -- a.shop x')).toMatchObject({ reason: 'lab_not_selected' });
  });

  test('a reused inode is not the same directory', async () => {
    const identity = record('shop').identity.replace(/:.*/u, ':1');
    writeFileSync(recordPath('shop'), JSON.stringify({ ...record('shop'), identity }));
    await expectNoAccess('shop');
    for (const line of ['attach shop', 'purge --yes']) await check('shop', line);
    expect(labs()).toEqual([]);
  });

  releaseTest('projects that swap their paths keep their labs', async () => {
    await projects.write('blog/paddock.yml', plain);
    await check('blog', 'up');
    await projects.move('shop', 'old');
    await projects.move('blog', 'shop');
    await projects.move('old', 'blog');
    await check('shop', 'purge --yes');
    expect([labs(), await labOf('blog')]).toEqual([['shop'], 'shop']);
  });

  releaseTest('a pasted suggestion selects the lab of PADDOCK_HOME', async () => {
    const [before, scratch] = [projects.data(), projects.at('scratch/lab')];
    await check('shop', 'up', { PADDOCK_HOME: scratch });
    await check('shop', (await projects.run('shop', 'purge', { PADDOCK_HOME: scratch })).next[0]);
    expect([projects.data(), existsSync(join(scratch, 'nodes'))]).toEqual([before, false]);
  });
});

test.each(firstRows(1, [['x/shop'], ['shop.old']]))(
  'a lab by name never starts with a project that has taken the path of %s',
  async (to) => {
    await projects.repository('shop', working);
    for (const line of ['up', 'stop']) await check('shop', line);
    await projects.move('shop', to);
    await projects.repository('shop', working);
    for (const line of ['start', 'restart', 'up', 'reload'])
      expect(await projects.run('.', `${line} --lab shop`), line).toMatchObject({ left: 'nothing' });
    expect((await check('.', 'status --lab shop')).nodes).toMatchObject([{ observed: 'stopped' }]);
    for (const line of ['reload --shares', 'start']) await check(to, line);
  },
);

releaseTest(
  'a job that names its lab uses it in a new directory at the same path, which gets the lab only through attach',
  async () => {
    const env = { PADDOCK_LAB: 'job' };
    await projects.write('build/paddock.yml', plain);
    await check('build', 'up', env);
    projects.remove('build');
    await projects.write('build/paddock.yml', plain);
    for (const line of ['recreate --yes', 'up']) await check('build', line, env);
    await expectNoAccess('build');
    await check('build', 'attach job');
    expect(await labOf('build')).toBe('job');
  },
);

test('a first up that fails leaves no lab', async () => {
  await projects.write('broken/paddock.yml', 'all: [');
  expect([(await projects.run('broken', 'up')).exit, await names()]).toEqual([2, []]);
});

describe('a lab named default without a record', () => {
  beforeEach(async () => {
    await projects.write('shop/paddock.yml', plain);
    await check('shop', 'up --lab default');
    rmSync(recordPath('default'));
  });

  test('stays in its directory and with its project, which is recorded once', async () => {
    expect(await check('shop', 'plan')).toMatchObject({ lab: 'default' });
    expect(existsSync(recordPath('default'))).toBe(false);
    await projects.write('blog/paddock.yml', plain);
    await expectNoAccess('blog');
    expect(record('default').project).toBe(projects.at('shop'));
    expect((await check('shop', 'list')).labs).toMatchObject([{ home: join(projects.env.HOME, '.paddock') }]);
    await check('shop', 'destroy --yes --delete-persistent');
    await check('blog', 'up');
    expect([await labOf('shop'), await labOf('blog')]).toEqual(['default', 'blog']);
  });

  test('goes to no later directory at the path of its deleted project', async () => {
    projects.remove('shop');
    await check('.', 'status --lab default');
    await projects.write('shop/paddock.yml', plain);
    await expectNoAccess('shop');
  });
});

test('a lab in the home directory is out of reach of the checkouts below it', async () => {
  await projects.write('../home/paddock.yml', plain);
  await check('../home', 'up');
  await projects.repository('../home/src/blog');
  await expectNoAccess('../home/src/blog');
});

releaseTest('a lab is used in its share outside its project, unless several projects work there', async () => {
  await projects.repository('code');
  for (const name of ['vm', 'second'])
    await projects.write(`${name}/paddock.yml`, manifest(name, workdirShare('../code')));
  await check('vm', 'up');
  expect(await labOf('code/src')).toBe('vm');
  await check('second', 'up');
  await expectNoAccess('code/src');
});

releaseTest('checkouts of one name that start at the same time get different labs', async () => {
  const directories = ['a/app', 'b/app', 'c/app'];
  for (const directory of directories) await projects.write(`${directory}/paddock.yml`, plain);
  await Promise.all(directories.map((directory) => check(directory, 'up')));
  const selected = await Promise.all(directories.map((directory) => labOf(directory)));
  expect([selected.toSorted(), labs()]).toEqual(Array(2).fill(['app', 'app-2', 'app-3']));
});

test.each([
  ['Café', 'cafe'],
  ['Cafe\u0301', 'cafe'],
  ['Straße_2', 'strasse-2'],
  ['Проект', 'proekt'],
  ['项目', 'xiangmu'],
  ['___', 'lab'],
  [`${'a'.repeat(31)} b`, 'a'.repeat(31)],
])('the directory %s gives the name %s', async (directory, lab) => {
  await projects.write(`${directory}/paddock.yml`, plain);
  expect(await check(directory, 'plan')).toMatchObject({ lab });
});
