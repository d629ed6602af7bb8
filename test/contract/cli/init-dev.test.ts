import { readFileSync, realpathSync, symlinkSync } from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { replaceBuiltin } from '../../fakes/replace-builtin.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { sampleRows } from '../../setup/tiers.ts';
import { runInProcess } from '../../unit/cli/run-in-process.ts';
import { createRepository, git, writeFiles } from '../core/manifest/checkouts.ts';
import { deploymentIn } from '../core/manifest/read-directory.ts';

const host = { username: 'tester', uid: 1234, cpus: 2 };
const realUser = os.userInfo();
replaceBuiltin([os, { userInfo: () => ({ ...realUser, ...host }), availableParallelism: () => host.cpus }]);

const emptyFiles = (...names: string[]) => Object.fromEntries(names.map((name) => [name, '']));

function project(files?: Record<string, string>) {
  const home = realpathSync(temporaryDirectory('paddock-init-'));
  const shop = createRepository(join(home, 'shop'), files);
  const init = async (cwd = shop, argument = 'dev') => {
    const { exit, stdout } = await runInProcess(['init', ...argument.split(' ')], home, { cwd });
    expect(exit).toBe(0);
    const { nodes, notices } = await deploymentIn(cwd);
    const text = readFileSync(join(cwd, 'paddock.yml'), 'utf8');
    const { vars, hosts } = parse(text).all;
    return { stdout, text, notices, vars: { ...vars, ...hosts['10.10.10.10'] }, shares: nodes[0].spec.shares };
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
  const { hosts } = parse(text.replace('# guest_dirs', 'guest_dirs')).all;
  expect(hosts['10.10.10.10'].vm_shares[0].guest_dirs).toEqual(['node_modules']);
});

test('guest_dirs follows the project files, apart from ignored, tracked and foreign directories', async () => {
  const { shop, init } = project({
    '.gitignore': 'dist\n',
    ...emptyFiles('package.json', 'packages/ui/package.json', 'api/pyproject.toml', 'api/requirements.txt'),
    ...emptyFiles('@café: #1/package.json', 'linked/Pipfile', 'test/fixtures/one/package.json', 'a/b/c/d/e/setup.py'),
    'action/package.json': '',
    'action/node_modules/tool/package.json': '{}',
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

test('init dev neither picks nor suggests an image whose Git is too old as well', async () => {
  const { shop, init } = project();
  git(shop, 'config', 'extensions.submodulePathConfig', 'true');
  const { vars, stdout } = await init(shop);
  expect(vars.vm_image).toBe('u24');
  expect(stdout).toMatch(/Git 2\.54.*Install a newer Git in the node$/mu);
});

test('a repository that only lies inside another is shared by itself', async () => {
  const { shop, init } = project();
  const inner = createRepository(join(shop, 'inner'));
  expect((await init(inner)).shares).toMatchObject([{ host: inner }]);
});

test('another user on another host gets the same text', async () => {
  const write = async () => (await project(emptyFiles('Cargo.toml')).init()).text;
  const text = await write();
  Object.assign(host, { username: 'colleague', uid: 4321, cpus: 64 });
  expect(await write()).toBe(text);
  expect(text).not.toMatch(/tester|node_admin_username|paddock-init-/u);
});

test('a second node inherits only the image', async () => {
  const { shop, init } = project(emptyFiles('compose.yaml'));
  const { text } = await init();
  writeFiles(shop, { 'paddock.yml': `${text}    10.10.10.11: { nodename: db }\n` });
  const { nodes, steps } = await deploymentIn(shop);
  expect(nodes[0].packages).toContainEqual(expect.objectContaining({ name: 'git' }));
  expect(nodes[0]).toMatchObject({ sessions: { autoPorts: true, loginShell: true } });
  expect([nodes[1].spec.shares, nodes[1].packages, nodes[1].sessions]).toEqual([[], undefined, undefined]);
  expect(steps).toMatchObject([{ nodes: ['dev'] }]);
});

test.each(
  sampleRows(3, [
    ['Cargo.toml crates/a/Cargo.toml fuzz/Cargo.toml fuzz/Cargo.lock', 'fuzz/target target', []],
    ['Gemfile vendor/.keep', 'vendor/bundle', ['bundler']],
    ['Gemfile composer.json', 'vendor', ['bundler']],
    ['Gemfile composer.json vendor/autoload.php', 'vendor/bundle', ['bundler']],
    ['Gemfile composer.json go.mod docs/Gemfile', 'docs/vendor/bundle', ['bundler']],
    ['pom.xml core/pom.xml', 'core/target target', ['maven']],
    ['pom.xml Cargo.toml', 'target', ['maven']],
    ['settings.gradle.kts app/build.gradle.kts build/release.sh', '.gradle app/build', ['gradle']],
    ['mix.exs apps/web/mix.exs deps/own/mix.exs', '_build', []],
    ['mix.exs', '_build deps', []],
  ]),
)('a checkout with %s gets the guest_dirs %s and the steps %j', async (files, guestDirs, steps) => {
  const { shares, vars, notices } = await project(
    Object.fromEntries(files.split(' ').map((name) => [name, '\n'])),
  ).init();
  expect([shares[0].guestDirs.join(' '), notices]).toEqual([guestDirs, []]);
  expect((vars.vm_provision ?? []).map(({ name }) => name)).toEqual(steps);
});

const rails = {
  Gemfile: 'gem "rails"\r\ngem "sqlite3"\r\n',
  'config/database.yml': 'development:\r\n  adapter: sqlite3\r\n  database: storage/development.sqlite3\r\n',
};

test.each(
  sampleRows(3, [
    ['u24', { Makefile: '' }, 'git make'],
    ['u24', { 'web/package.json': '{}', 'compose.yaml': '' }, 'nodejs npm docker.io docker-compose-v2'],
    ['debian:13', { 'docker-compose.yml': '' }, 'docker.io docker-cli docker-compose'],
    ['d12', { 'Cargo.toml': 'edition = "2024"' }, 'cargo-web build-essential ca-certificates'],
    ['d12', rails, 'ruby-dev ruby-bundler build-essential libyaml-dev libsqlite3-dev'],
    ['el9', { 'requirements.txt': 'psycopg2' }, 'python3-devel gcc-c++ libpq-devel'],
  ]),
)('on %s, a checkout with %j gets the packages %s', async (image, files, packages) => {
  const { shop, init } = project(files);
  const { vars, stdout } = await init(shop, `dev --image ${image}`);
  expect(vars.vm_packages).toEqual(expect.arrayContaining(packages.split(' ')));
  expect(vars.vm_provision?.some(({ name }) => name === 'docker') === true).toBe(packages.includes('docker'));
  expect(stdout).not.toContain('note:');
});

test.each([
  ['local-mini', [], false],
  ['local-own', [], true],
  ['el9', ['git', 'make'], true],
])('%s gets no package that it may lack', async (image, packages, hasNote) => {
  const { shop, init } = project(emptyFiles('compose.yaml'));
  const { vars, stdout } = await init(shop, `dev --image ${image}`);
  expect([vars.vm_packages, vars.vm_provision, stdout.includes('note:')]).toEqual([packages, undefined, hasNote]);
});

test('a pin of another version leaves out that toolchain, and says how to get it', async () => {
  const { vars, stdout } = await project({ 'package.json': '{}', '.nvmrc': 'v22\n', 'setup.py': '' }).init();
  expect(vars.vm_packages).not.toContain('nodejs');
  expect(vars.vm_packages).toContain('python3-venv');
  expect(stdout).toMatch(/\.nvmrc asks for node v22, and u24 has 18.* with nvm/u);
});

test.each(
  sampleRows(3, [
    [rails, 'storage vendor/bundle'],
    [{ 'api/config/database.yml': rails['config/database.yml'] }, 'api/storage'],
    [{ Gemfile: '', 'config/database.yml': 'adapter: postgresql\n# database: storage/old.sqlite3' }, 'vendor/bundle'],
    [{ 'pyproject.toml': '[tool.mypy]', 'mypy.ini': '[mypy]' }, '.mypy_cache .venv'],
    [{ 'package.json': '{"dependencies":{"next":"16","parcel":"2"}}' }, '.next .parcel-cache node_modules'],
    [{ 'package.json': '{"dependencies":{"next-tick":"1"}}' }, 'node_modules'],
  ]),
)('the files that need shared mmap stay on the disk of the node: %j', async (files, guestDirs) => {
  const { shares, stdout } = await project(files).init();
  expect(shares[0].guestDirs.join(' ')).toBe(guestDirs);
  expect(stdout).not.toContain('note:');
});

test("init dev says that the node does not get the host's database", async () => {
  const { shop, init } = project(rails);
  writeFiles(shop, emptyFiles('storage/development.sqlite3'));
  expect((await init()).stdout).toContain('the node gets its own, empty storage');
});
