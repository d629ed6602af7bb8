import { readFileSync, realpathSync, symlinkSync } from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { projectManifest, settingsFor } from '../../../src/core/manifest/presets.ts';
import { replaceBuiltin } from '../../fakes/replace-builtin.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { runInProcess } from '../../unit/cli/run-in-process.ts';
import { createRepository, git, writeFiles } from '../core/manifest/checkouts.ts';
import { deploymentIn } from '../core/manifest/read-directory.ts';

let hostUser = 'tester';
replaceBuiltin([os, { userInfo: () => ({ ...os.userInfo(), username: hostUser }) }]);

const emptyFiles = (...names: string[]) => Object.fromEntries(names.map((name) => [name, '']));

function project(files?: Record<string, string>) {
  const home = realpathSync(temporaryDirectory('paddock-init-'));
  const shop = createRepository(join(home, 'shop'), files);
  const init = async (cwd = shop, argument = 'dev') => {
    const { exit, stdout } = await runInProcess(['init', ...argument.split(' ')], home, { cwd });
    expect(exit).toBe(0);
    const { nodes, notices } = await deploymentIn(cwd);
    const text = readFileSync(join(cwd, 'paddock.yml'), 'utf8');
    return { stdout, text, notices, vars: parse(text).all.vars, shares: nodes[0].spec.shares };
  };
  return { home, shop, init };
}

test('init dev writes a share that works like the checkout', async () => {
  const plain = { host: '.', guest: '/src', readonly: false, workdir: true };
  const dev = await project(emptyFiles('package.json')).init();
  expect(dev.vars).toMatchObject({ node_admin_uid: 'host', vm_login_shell: true });
  const fields = { same_path: true, watch: true, guest_dirs: ['node_modules'] };
  expect([dev.vars.vm_shares, dev.notices]).toEqual([[{ ...plain, ...fields }], []]);
});

test('without project files, guest_dirs is an example that works once it is uncommented', async () => {
  const { text, shares } = await project().init();
  expect(shares[0]).not.toHaveProperty('guestDirs');
  expect(parse(text.replace('# guest_dirs', 'guest_dirs')).all.vars.vm_shares[0].guest_dirs).toEqual(['node_modules']);
});

test('guest_dirs follows the project files, apart from ignored, tracked and foreign directories', async () => {
  const { shop, init } = project({
    '.gitignore': 'dist\n',
    ...emptyFiles('package.json', 'packages/ui/package.json', 'api/pyproject.toml', 'api/requirements.txt'),
    ...emptyFiles('@café: #1/package.json', 'linked/Pipfile', 'test/fixtures/one/package.json', 'a/b/c/d/e/setup.py'),
    ...emptyFiles('action/package.json', 'action/node_modules/tool/package.json'),
  });
  writeFiles(shop, emptyFiles('dist/package.json', 'new/package.json', 'node_modules/tool/package.json'));
  symlinkSync('/opt', join(shop, 'linked/.venv'));
  const { shares, notices } = await init();
  expect(shares[0].guestDirs).toEqual([
    '@café: #1/node_modules',
    'api/.venv',
    'new/node_modules',
    'node_modules',
    'packages/ui/node_modules',
  ]);
  expect(notices).toEqual([]);
});

test('a large workspace gets its shallowest directories, and a note', async () => {
  const packages = Array.from({ length: 40 }, (_, index) => `apps/p${index}/package.json`);
  const { shares, stdout } = await project(emptyFiles('package.json', ...packages)).init();
  expect(shares[0].guestDirs).toHaveLength(32);
  expect(shares[0].guestDirs).toContain('node_modules');
  expect(stdout).toContain('32 of 41');
});

test('in a nested submodule, init dev shares the outermost superproject', async () => {
  const { home, shop, init } = project();
  const library = createRepository(join(home, 'library'));
  git(library, 'submodule', 'add', '-q', createRepository(join(home, 'core'), emptyFiles('package.json')), 'core');
  git(library, 'commit', '-qm', 'second');
  git(shop, 'submodule', 'add', '-q', library, 'library');
  git(shop, 'submodule', 'update', '-q', '--init', '--recursive');
  expect(await init(join(shop, 'library/core'))).toMatchObject({
    vars: { vm_shares: [{ host: '../..' }] },
    shares: [{ host: shop, guestDirs: ['library/core/node_modules'] }],
    notices: [],
    stdout: expect.stringContaining('superproject'),
  });
});

test('init dev picks an image whose Git accepts the repository, or else suggests one', async () => {
  const initWith = (argument) => {
    const { shop, init } = project();
    git(shop, 'config', 'extensions.relativeWorktrees', 'true');
    return init(shop, argument);
  };
  expect((await project().init()).vars.vm_image).toBe('u24');
  const stdout = expect.stringMatching(/Git 2\.48/u);
  expect(await initWith('dev')).toMatchObject({ vars: { vm_image: 'u26' }, notices: [], stdout });
  expect(await initWith('dev --image d13')).toMatchObject({
    vars: { vm_image: 'd13' },
    notices: [{ reason: 'share_git_unusable' }],
    stdout: expect.stringContaining('vm_image: u26'),
  });
});

test('a repository that only lies inside another is shared by itself', async () => {
  const { shop, init } = project();
  const inner = createRepository(join(shop, 'inner'));
  expect((await init(inner)).shares).toMatchObject([{ host: inner }]);
});

test.each([
  ['tester', 'tester'],
  ['John', 'john'],
  ['john.doe', 'john-doe'],
  ['CORP\\José', 'jose'],
  ['jo@corp.example', 'jo'],
  ['root', undefined],
  ['Backup', undefined],
  ['12345', undefined],
  ['', undefined],
])('init dev gives the host user %j the login user %s', (user, expected) => {
  const text = projectManifest({ ...settingsFor('u24'), user, sharedDirectory: '.', guestDirs: [] });
  expect(parse(text).all.vars.node_admin_username).toBe(expected);
});

test.each([
  ['tester', undefined],
  ['john.doe', 'john-doe'],
  ['root', 'dba'],
])('for the host user %s, a note names the login user %s', async (username, login) => {
  hostUser = username;
  const { stdout } = await project().init();
  expect(/you log in as ([\w-]+)/u.exec(stdout)?.[1]).toBe(login);
});
