// A lab with `workdir` belongs to its checkout. The repository `shop` has the default lab.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { releaseTest } from '../setup/tiers.ts';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { manifest, openProjects } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;
beforeEach(async () => {
  projects = await openProjects(rig);
});
afterEach(() => projects.close());

const share = (host = '.') => ({ vm_shares: [{ host, guest: '/src', readonly: false, workdir: true }] });
const generated = manifest('generated', share());
const plain = manifest('plain');
const home = '../home';
const refused = 'lab_of_other_project';

const git = (directory, ...args) =>
  execFileSync('git', ['-C', projects.at(directory), '-c', 'user.name=t', '-c', 'user.email=t@example.org', ...args], {
    stdio: 'pipe',
  });

async function repository(directory, text = null) {
  await projects.write(`${directory}/src/NAME`, directory);
  if (text !== null) await projects.write(`${directory}/paddock.yml`, text);
  for (const args of [['init'], ['add', '.'], ['commit', '-m', directory]]) git(directory, ...args);
}

async function check(directory, line, env = {}) {
  const result = await projects.run(directory, line, env);
  expect(result.exit, `${line}: ${result.message}`).toBe(0);
  return result;
}

async function expectRefusal(directory, line, reason = refused) {
  const before = projects.data();
  const result = await projects.run(directory, line);
  expect([result.reason, projects.data()], `${directory}: ${line}`).toEqual([reason, before]);
  return result;
}

async function onTerminal(directory, line, answer) {
  const env = { ...projects.env, TERM: 'dumb', PADDOCK_IMAGE: 'local-base' };
  const options = { cwd: projects.at(directory), env, answer: typeof answer === 'string' ? () => answer : answer };
  const result = await runInProcess(line.split(' '), env.HOME, options);
  await rig.io.drain();
  return result;
}

const labOf = async (directory, env = {}) => (await check(directory, 'status', env)).lab;
const record = (lab) => JSON.parse(readFileSync(join(projects.registry, `${lab}.json`), 'utf8'));

describe('with the default lab in a checkout', () => {
  beforeEach(async () => {
    await repository('shop', generated);
    await check('shop', 'up --lab default');
  });

  test('another repository neither discards nor applies, and is warned about the rest', async () => {
    await repository('blog');
    for (const line of ['purge --yes', 'destroy --yes', 'recreate --yes', 'up', 'reload --shares', 'provision'])
      expect(await expectRefusal('blog/src', line)).toMatchObject({ exit: 4, next: ['paddock init dev'] });
    await expectRefusal('blog', 'fault disk a / --iops 100');
    for (const line of ['status', 'snapshot list', 'stop'])
      expect((await check('blog', line)).stderr, line).toContain(`belongs to ${projects.at('shop')}`);
    for (const line of ['exec a true', 'exec --all true', 'cp NAME a:'])
      expect((await projects.run('blog', `--json ${line}`)).stderr, line).toContain('belongs to');
    await check('blog', 'purge --yes --lab default');
  });

  releaseTest('a submodule and a directory outside every project use the lab', async () => {
    await repository('shop/vendor/lib');
    expect(await check('shop/vendor/lib', 'recreate --yes')).toMatchObject({
      stderr: expect.stringContaining(`uses lab default of ${projects.at('shop')}`),
    });
    await check('.', 'purge --yes');
    expect(projects.data()).toEqual({});
  });

  test('a worktree gets its own lab in a script, and never falls back', async () => {
    const before = projects.data();
    git('shop', 'worktree', 'add', 'trees/fix');
    await check('shop/trees/fix', 'purge --yes');
    expect([await labOf('shop/trees/fix'), projects.data()]).toEqual(['fix', before]);
    await check('shop/trees/fix/src', 'up');
    expect(projects.data()).toEqual({ ...before, fix: [expect.any(String)] });
    expect(record('fix').project).toBe(projects.at('shop/trees/fix'));
  });

  releaseTest('a typo in the manifest of a clone selects no other lab', async () => {
    await projects.write('clone/paddock.yml', `${generated}[`);
    expect(await labOf('clone')).toBe('clone');
  });

  test('equal manifests do not make another repository the project', async () => {
    const before = projects.data();
    await projects.move('shop', 'archive/shop');
    for (const directory of ['blog', 'shop']) {
      await projects.write(`${directory}/README`, 'another project');
      await repository(directory, generated);
      for (const line of ['purge --yes', 'purge --yes --lab .']) await check(directory, line);
    }
    expect(projects.data()).toEqual(before);
    expect(await labOf('archive/shop')).toBe('default');
  });

  test("a new repository at the project's path does not get the lab, but a new clone does", async () => {
    git('.', 'clone', 'shop', 'backup');
    projects.remove('shop');
    await repository('shop');
    await expectRefusal('shop', 'up');
    expect((await check('shop', 'list')).labs).toMatchObject([{ name: 'default', projectMissing: true }]);
    projects.remove('shop');
    git('.', 'clone', 'backup', 'shop');
    await projects.write('shop/paddock.yml', manifest('edited', share()));
    expect((await check('shop', 'list')).labs).toMatchObject([{ name: 'default', projectMissing: false }]);
    await check('shop', 'purge --yes');
    expect(projects.data()).toEqual({});
  });

  releaseTest('a record without the repository gains it, so that a later clone keeps the lab', async () => {
    writeFileSync(
      join(projects.registry, 'default.json'),
      JSON.stringify({ ...record('default'), repository: undefined }),
    );
    await check('shop', 'status');
    await projects.move('shop', 'shop.old');
    git('.', 'clone', 'shop.old', 'shop');
    const back = `paddock attach default ${projects.at('shop.old')}`;
    expect(await check('shop', 'status')).toMatchObject({ lab: 'default', stderr: expect.stringContaining(back) });
  });

  test('a moved project does not start with the directory that has taken its path', async () => {
    await projects.move('shop', 'moved');
    await repository('shop');
    await check('moved', 'stop');
    await expectRefusal('shop', 'purge --yes');
    await expectRefusal('moved', 'restart', 'share_not_mounted');
    await check('moved', (await expectRefusal('moved', 'start', 'share_not_mounted')).next[0]);
    await check('moved', 'restart');
  });

  test("the question of ssh does not build the other project's lab", async () => {
    await check('shop', 'destroy --yes');
    await projects.write('other/paddock.yml', plain);
    const { stderr } = await onTerminal('other', 'ssh', 'y');
    expect(stderr).toContain('Run paddock up?');
    expect(Object.keys(projects.data()), stderr).toEqual(['other']);
  });

  test('a pasted suggestion selects the lab of PADDOCK_HOME', async () => {
    const [before, scratch] = [projects.data(), projects.at('scratch/lab')];
    await projects.write('scratch/m.yml', plain);
    await check('shop', 'up -f ../scratch/m.yml', { PADDOCK_HOME: scratch });
    await check('shop', (await projects.run('shop', 'purge', { PADDOCK_HOME: scratch })).next[0]);
    expect([projects.data(), existsSync(join(scratch, 'nodes'))]).toEqual([before, false]);
  });

  releaseTest("-f applies the lab's own manifest from another project, but discards nothing", async () => {
    await repository('blog');
    await check('blog', 'up -f ../shop/paddock.yml');
    await expectRefusal('blog', 'recreate --yes -f ../shop/paddock.yml');
  });
});

describe('with a default lab that has no workdir', () => {
  beforeEach(async () => {
    await repository('one', plain);
    await check('one', 'up');
  });

  test('two projects of one name that accept the same offer get different labs', async () => {
    for (const directory of ['a/app', 'b/app']) await projects.write(`${directory}/paddock.yml`, plain);
    const afterTheOther = async () => ((await onTerminal('a/app', 'up', 'y')).exit === 0 ? 'y' : 'n');
    expect(await onTerminal('b/app', 'up', afterTheOther)).toMatchObject({ exit: 0 });
    expect([await labOf('a/app'), await labOf('b/app')]).toEqual(['app', 'app-2']);
  });

  releaseTest('two projects of one name that paste their suggestions get different labs', async () => {
    const lines = [];
    for (const directory of ['a/app', 'b/app']) {
      await projects.write(`${directory}/paddock.yml`, plain);
      lines.push((await expectRefusal(`${directory}/src`, 'purge --yes')).next[0]);
    }
    for (const line of lines) await check('.', line);
    expect(Object.keys(projects.data())).toHaveLength(3);
  });

  test.each([
    ['a manifest', manifest('two', { vm_forward_agent: true })],
    ['no manifest', null],
  ])('in a checkout with %s, the answer no changes nothing', async (_name, text) => {
    await check('one', 'stop');
    await repository('two', text);
    const versions = () => readdirSync(join(projects.env.HOME, '.paddock/state'));
    const before = versions();
    const { exit, stderr } = await onTerminal('two', 'up', 'n');
    expect([exit, versions(), readdirSync(projects.registry)]).toEqual([4, before, ['default.json']]);
    expect(stderr).toMatch(/paddock up .*--lab default$/mu);
  });

  releaseTest('the dry run of another project prints a command that works', async () => {
    await projects.write('two/paddock.yml', plain);
    const options = { cwd: projects.at('two'), env: projects.env };
    const { stdout } = await runInProcess(['purge', '--dry-run'], projects.env.HOME, options);
    await check('two', `${/paddock .*--expect-plan \w+/u.exec(stdout)[0]} --yes`);
    expect(projects.data()).toEqual({});
  });

  releaseTest("up --lab in a subdirectory of a clone finds the checkout's manifest", async () => {
    git('.', 'clone', 'one', 'clone');
    await check('clone/src', 'up --lab copy');
    expect(await labOf('clone')).toBe('copy');
  });

  test('NODE.LAB selects a lab only before --', async () => {
    await projects.write('test/paddock.yml', plain);
    for (const line of ['up --lab test', 'stop']) await check('test', line);
    await check('one', 'destroy --yes');
    const run = (...words) =>
      runInProcess(['--json', 'exec', ...words, 'x'], projects.env.HOME, {
        cwd: projects.at('one'),
        env: projects.env,
      });
    expect(JSON.parse((await run('a.test', '--')).stdout).next).toEqual(['paddock --lab test start a']);
    const { stdout, stderr } = await run('--', 'a.test');
    expect(stdout).not.toContain('--lab test');
    expect(stderr).toContain('exec a.test -- COMMAND');
  });
});

test('a lab in the home directory is that of another project for the checkouts below it', async () => {
  await projects.write(`${home}/paddock.yml`, plain);
  await check(home, 'up');
  const blog = `${home}/src/blog`;
  await repository(blog);
  for (const line of ['up', 'purge --yes']) await expectRefusal(blog, line);
  await check(blog, 'purge --yes', { PADDOCK_LAB: '.' });
  expect(Object.keys(projects.data())).toEqual(['default']);
  await check(`${home}/src`, 'purge --yes');
  await expectRefusal(blog, 'up');
  expect(await onTerminal(blog, 'up', 'y')).toMatchObject({ exit: 0 });
  expect(Object.keys(projects.data())).toEqual(['blog']);
});

test('up makes no offer in the home directory', async () => {
  const { exit, stderr } = await onTerminal(home, 'up', 'y');
  expect([exit, stderr]).toEqual([2, expect.not.stringContaining('[Y/n]')]);
});

test('init dev names the lab after the checkout, and init --share takes the default lab', async () => {
  for (const directory of ['shop', 'blog']) await repository(directory);
  expect(await check('shop/src', 'init dev --image local-base')).toMatchObject({ lab: 'shop', template: 'dev' });
  await check('blog', 'init --share --image local-base');
  expect([await labOf('shop'), await labOf('blog')]).toEqual(['shop', 'default']);
  const [dev, shared] = ['shop', 'blog'].map((name) => readFileSync(projects.at(`${name}/paddock.yml`), 'utf8'));
  expect([dev, shared].map((text) => text.includes('same_path: true'))).toEqual([true, false]);
});

test('checkouts of one name that start at the same time get different labs, and follow a rename', async () => {
  const directories = ['a/app', 'b/app', 'c/app'];
  for (const directory of directories) await projects.write(`${directory}/paddock.yml`, generated);
  await Promise.all(directories.map((directory) => check(directory, 'up')));
  const labs = await Promise.all(directories.map((directory) => labOf(directory)));
  expect([labs.toSorted(), Object.keys(projects.data()).sort()]).toEqual(Array(2).fill(['app', 'app-2', 'app-3']));
  await projects.move('a/app', 'renamed');
  expect(await labOf('renamed')).toBe(labs[0]);
});

releaseTest('a lab is used in its share, also outside its project', async () => {
  await repository('code');
  await projects.write('vm/paddock.yml', manifest('vm', share('../code')));
  await check('vm', 'up');
  await check('code/src', 'purge --yes');
  expect(projects.data()).toEqual({});
});

releaseTest('a second conversion names the lab in its suggestions, as the first does', async () => {
  await projects.write('one/paddock.yml', plain);
  await check('one', 'up');
  mkdirSync(projects.at('d'));
  writeFileSync(projects.at('d/inv'), '[web]\nweb1 ansible_host=192.0.2.10\n');
  const convert = async (image) =>
    (await projects.run('.', `init --from d/inv -f d/paddock.yml --rehearsal --image ${image}`)).next;
  const first = await convert('d12');
  expect(first).toContainEqual(expect.stringContaining('--lab d'));
  expect(await convert('d13')).toEqual(first);
});

test('the lab of a submodule shares the superproject, which still gets a lab of its own', async () => {
  for (const directory of ['shop', 'library']) await repository(directory);
  git('shop', '-c', 'protocol.file.allow=always', 'submodule', 'add', '../library');
  for (const line of ['init dev --image local-base', 'up']) await check('shop/library', line);
  expect(await labOf('shop/library/src')).toBe('library');
  for (const line of ['init dev --image local-base', 'up']) await check('shop', line);
  expect([await labOf('shop/src'), await labOf('shop/library/src')]).toEqual(['shop', 'library']);
});

test("a worktree's shares follow when the worktree and then its repository move", async () => {
  // The rig may be in /dev/shm, where a guest can have no share.
  const root = relative(projects.at('.'), temporaryDirectory('paddock-worktrees-'));
  const [shop, fix, moved, store] = ['shop', 'fix', 'moved', 'store'].map((name) => join(root, name));
  await repository(shop, manifest('same', { vm_shares: [{ ...share().vm_shares[0], same_path: true }] }));
  git(shop, 'worktree', 'add', '../fix');
  const expectPaths = async (worktree, main) => {
    const [{ shares }] = (await check(worktree, 'plan --exit-code')).nodes;
    expect(shares.map(({ samePath, guest }) => samePath ?? guest)).toEqual(
      [worktree, `${main}/.git`].map((path) => projects.at(path)),
    );
  };
  await check(fix, 'up');
  await expectPaths(fix, shop);
  await check(fix, 'stop');
  git(shop, 'worktree', 'move', '../fix', '../moved');
  await check(moved, 'reload --shares');
  await expectPaths(moved, shop);
  await projects.move(shop, store);
  expect((await projects.run(moved, 'plan')).notices).toContainEqual(
    expect.objectContaining({ reason: 'share_git_unusable' }),
  );
  git(store, 'worktree', 'repair', projects.at(moved));
  await check(moved, 'reload --shares');
  await expectPaths(moved, store);
});

test('a worktree does not start with the repository that has taken the path of its own', async () => {
  const root = relative(projects.at('.'), temporaryDirectory('paddock-worktrees-'));
  const [shop, fix, old] = ['shop', 'fix', 'old'].map((name) => join(root, name));
  await repository(
    shop,
    manifest('same', { vm_shares: [{ ...share().vm_shares[0], same_path: true, transport: '9p' }] }),
  );
  git(shop, 'worktree', 'add', '../fix');
  await check(fix, 'up');
  await check(fix, 'snapshot save one --disk-only');
  await check(fix, 'suspend');
  await projects.move(shop, old);
  git(old, 'worktree', 'repair');
  await repository(shop);
  await expectRefusal(fix, 'resume', 'share_source');
  await check(fix, 'stop --force');
  for (const line of ['start', 'restart', 'up', 'snapshot restore one --yes']) {
    const { exit, next, message } = await projects.run(fix, line);
    expect([exit === 0, next.filter((each) => / (?:re)?start\b/u.test(each))], line).toEqual([false, []]);
    expect(message, line).toContain('reload --shares');
    expect((await check(fix, 'status')).nodes, line).toMatchObject([{ observed: 'stopped' }]);
  }
  await check(fix, 'reload --shares');
  await check(fix, 'restart');
});

test('an entry of guest_dirs with a tracked file is refused, and its lab stays usable', async () => {
  const withEntry = (entry) => manifest('tmp', { vm_shares: [{ ...share().vm_shares[0], guest_dirs: [entry] }] });
  await repository('shop', withEntry('tmp'));
  await check('shop', 'up');
  await projects.write('shop/tmp/.keep', '');
  await check('shop', 'plan');
  git('shop', 'add', 'tmp');
  for (const line of ['plan', 'up', 'reload --shares', 'recreate --yes'])
    expect((await expectRefusal('shop', line, 'share_guest_dir_tracked')).message).toContain('tracks tmp/.keep');
  for (const line of ['status', 'stop', 'start']) await check('shop', line);
  await projects.write('shop/paddock.yml', withEntry('tmp/cache'));
  await check('shop', 'reload --shares');
  await projects.write('shop/paddock.yml', withEntry('tmp'));
  await check('shop', 'destroy --yes');
});

test('outside every project, a missing lab first leads to the labs that exist', async () => {
  await repository('shop', generated);
  await check('shop', 'up');
  for (const line of ['start', 'stop']) {
    const { reason, next } = await projects.run('.', line);
    expect([reason, next[0]], line).toEqual(['no_deployment', 'paddock list']);
  }
});
