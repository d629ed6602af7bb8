// Labs whose nodes work in a checkout, and the offers and suggestions that create them.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { releaseTest } from '../setup/tiers.ts';
import { manifest, openProjects, workdirShare as share } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;
beforeEach(async () => {
  projects = await openProjects(rig);
});
afterEach(() => projects.close());

const generated = manifest('generated', share());
const plain = manifest('plain');
const home = '../home';

const git = (...args) => projects.git(...args);
const repository = (...args) => projects.repository(...args);
const check = (...args) => projects.check(...args);
const expectRefusal = (...args) => projects.expectRefusal(...args);
const onTerminal = (...args) => projects.onTerminal(...args, { PADDOCK_IMAGE: 'local-base' });
const labOf = async (directory, env = {}) => (await check(directory, 'status', env)).lab;

test('a moved project does not start with the directory that has taken its path', async () => {
  await repository('shop', generated);
  await check('shop', 'up');
  await projects.move('shop', 'moved');
  await repository('shop');
  await check('moved', 'stop');
  await expectRefusal('moved', 'restart', 'share_not_mounted');
  await check('moved', (await expectRefusal('moved', 'start', 'share_not_mounted')).next[0]);
  await check('moved', 'restart');
});

releaseTest("the question of ssh in a second checkout builds that checkout's lab", async () => {
  await repository('shop', plain);
  await check('shop', 'up');
  git('.', 'clone', 'shop', 'other');
  expect((await onTerminal('other', 'ssh', 'y')).stderr).toContain('Run paddock up?');
  expect(Object.keys(projects.data()).sort()).toEqual(['other', 'shop']);
});

releaseTest('exec in a worktree without a lab also suggests a copy', async () => {
  await repository('shop', plain);
  await check('shop', 'up');
  git('shop', 'worktree', 'add', '../fix');
  const { next } = await expectRefusal('fix', '--json exec -- true', 'no_deployment');
  expect(next).toEqual(['paddock up', 'paddock up --from shop']);
  await check('fix', next[1]);
});

test('declining the first manifest gives one suggestion and no error', async () => {
  await repository('shop');
  const { exit, stderr } = await onTerminal('shop', 'up', 'n');
  expect([exit, stderr.match(/paddock init.*/gu)]).toEqual([2, ['paddock init dev']]);
  expect(stderr).not.toContain('looked for');
});

test.for([
  ['', 'readonly: false'],
  ['y', 'readonly: false'],
  ['p', 'private: true'],
  ['Private', 'private: true'],
])('the answer "%s" to the first up writes a share with %s', async ([answer, field]) => {
  await repository('shop');
  const { stderr } = await onTerminal('shop', 'up', answer);
  expect(stderr.match(/\[Y\/n.*?\]/gu)).toEqual(['[Y/n/p]']);
  const text = readFileSync(projects.at('shop/paddock.yml'), 'utf8');
  expect(text.match(/(?:readonly|private): \w+/gu)).toEqual([field]);
});

test('outside a checkout, the first up offers no private copy', async () => {
  await projects.write('plain/notes.txt', '');
  const { exit, stderr } = await onTerminal('plain', 'up', 'p');
  expect([exit, stderr]).toEqual([130, expect.stringContaining('node, and start it? [Y/n] ')]);
  expect(existsSync(projects.at('plain/paddock.yml'))).toBe(false);
});

test('init dev names the lab after the checkout', async () => {
  await repository('shop');
  expect(await check('shop/src', 'init dev --image local-base')).toMatchObject({ lab: 'shop', template: 'dev' });
  expect(await labOf('shop')).toBe('shop');
});

releaseTest("a cache hit has the provision log of the other project's build", async () => {
  const steps = JSON.stringify({ vm_provision: [{ name: 'init', run: 'fill 8388608 1' }] });
  const logs = [];
  for (const [directory, result] of Object.entries({ one: 'miss', two: 'hit' })) {
    await projects.write(`${directory}/paddock.yml`, plain.replace('"hosts"', `"vars":${steps},"hosts"`));
    expect(await check(directory, 'up --cache')).toMatchObject({ cache: { result } });
    logs.push((await check(directory, 'logs a --source provision')).lines.join('\n'));
  }
  expect(logs).toEqual([expect.stringContaining('init'), logs[0]]);
});

test('up makes no offer in the home directory', async () => {
  const { exit, stderr } = await onTerminal(home, 'up', 'y');
  expect([exit, stderr]).toEqual([2, expect.not.stringContaining('[Y/n')]);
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

releaseTest('the lab of a submodule shares the superproject, which still gets a lab of its own', async () => {
  for (const directory of ['shop', 'library']) await repository(directory);
  git('shop', '-c', 'protocol.file.allow=always', 'submodule', 'add', '../library');
  for (const line of ['init dev --image local-base', 'up']) await check('shop/library', line);
  expect(await labOf('shop/library/src')).toBe('library');
  for (const line of ['init dev --image local-base', 'up']) await check('shop', line);
  expect([await labOf('shop/src'), await labOf('shop/library/src')]).toEqual(['shop', 'library']);
});

releaseTest("a worktree's shares follow when the worktree and then its repository move", async () => {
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

releaseTest('an entry of guest_dirs with a tracked file is refused, and its lab stays usable', async () => {
  const withEntry = (entry) => manifest('tmp', { vm_shares: [{ ...share().vm_shares[0], guest_dirs: [entry] }] });
  await repository('shop', withEntry('tmp'));
  await check('shop', 'up');
  await projects.write('shop/tmp/.keep', '');
  git('shop', 'add', 'tmp');
  await projects.write('shop/tmp/note', 'text');
  await check('shop', 'plan');
  git('shop', 'add', 'tmp');
  for (const line of ['plan', 'up', 'reload --shares', 'recreate --yes'])
    expect((await expectRefusal('shop', line, 'share_guest_dir_tracked')).message).toContain('tracks tmp/note');
  for (const line of ['status', 'stop', 'start']) await check('shop', line);
  await projects.write('shop/paddock.yml', withEntry('tmp/cache'));
  await check('shop', 'reload --shares');
  await projects.write('shop/paddock.yml', withEntry('tmp'));
  await check('shop', 'destroy --yes');
});
