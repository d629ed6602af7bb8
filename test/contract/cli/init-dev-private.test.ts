import { existsSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import type { Invocation } from '../../../src/cli/command.ts';
import { findOffer } from '../../../src/cli/offers.ts';
import { failure } from '../../../src/core/errors/result.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { snapshotTree } from '../../lab/state/snapshot-tree.ts';
import { runInProcess } from '../../unit/cli/run-in-process.ts';
import { createRepository, git } from '../core/manifest/checkouts.ts';

const privateShare = { host: '.', guest: '/src', private: true, workdir: true, same_path: true };

function project(files?: Record<string, string>) {
  const home = realpathSync(temporaryDirectory('paddock-init-'));
  const shop = createRepository(join(home, 'shop'), files);
  const run = async (line: string, cwd = shop) => {
    const result = await runInProcess(line.split(' '), home, { cwd });
    const file = join(cwd, 'paddock.yml');
    if (!existsSync(file)) return { ...result, vars: null };
    const { vars, hosts } = parse(readFileSync(file, 'utf8')).all;
    return { ...result, vars: { ...vars, ...Object.values<object>(hosts)[0] } };
  };
  return { home, shop, run };
}

test('a private node gets the same tools, and nothing that only a mount needs', async () => {
  const files = {
    ...Object.fromEntries(['Gemfile', 'pom.xml', 'build.gradle', 'compose.yaml'].map((name) => [name, ''])),
    'config/database.yml': 'database: storage/development.sqlite3\n',
  };
  const shared = await project(files).run('init dev');
  const { exit, vars } = await project(files).run('init dev --private');
  expect([exit, vars.vm_shares, vars.vm_packages]).toEqual([0, [privateShare], shared.vars.vm_packages]);
  expect(vars).not.toHaveProperty('node_admin_uid');
  expect(shared.vars.vm_provision.map(({ name }) => name).sort()).toEqual(['bundler', 'docker', 'gradle', 'maven']);
  expect(vars.vm_provision.map(({ name }) => name)).toEqual(['bundler', 'docker']);
});

test("the limits of guest_dirs and the extensions of the host's repository cause no note", async () => {
  const { shop, run } = project(
    Object.fromEntries(Array.from({ length: 40 }, (_, index) => [`apps/p${index}/package.json`, ''])),
  );
  git(shop, 'config', 'extensions.relativeWorktrees', 'true');
  expect(await run('init dev --private')).toMatchObject({
    stdout: expect.not.stringContaining('note:'),
    vars: { vm_image: 'u24' },
  });
});

test('a node on a server gets a private copy, or a note that names the option', async () => {
  const init = (line) => project({ 'go.mod': '' }).run(`${line} --remote server.invalid`);
  const plain = await init('init dev');
  expect([plain.vars.vm_shares, plain.stdout]).toEqual([undefined, expect.stringContaining('--private')]);
  const { vars, stdout } = await init('init dev --private');
  expect([vars.vm_shares, stdout]).toEqual([[privateShare], expect.not.stringContaining('note:')]);
  expect(vars.vm_packages).toContainEqual(expect.stringContaining('golang'));
});

test.each(['init', 'init web', 'init --from hosts', 'init dev --from hosts'])('%s refuses --private', async (line) => {
  const { stdout, vars } = await project({ hosts: 'web1\n' }).run(`${line} --private --json`);
  expect([JSON.parse(stdout).reason, vars]).toEqual(['usage_error', null]);
});

test('--private needs a checkout', async () => {
  const { stdout, vars } = await project().run('init dev --private --json', temporaryDirectory('paddock-plain-'));
  expect([JSON.parse(stdout).reason, vars]).toEqual(['usage_error', null]);
});

test('init, validate and plan report a checkout that up would refuse, and run none of its programs', async () => {
  const { home, shop, run } = project({ 'a.dat': '', '.gitattributes': '*.dat filter=lfs\n' });
  await run('init dev --private');
  for (const key of ['filter.lfs.clean', 'core.fsmonitor']) git(shop, 'config', key, `touch ${home}/ran; cat`);
  const json = async (line) => JSON.parse((await run(`${line} --json`)).stdout);
  const before = snapshotTree(home);
  const message = expect.stringContaining(join(shop, 'a.dat'));
  expect((await json('validate')).notices).toMatchObject([{ reason: 'checkout_not_copyable', message }]);
  const { blocked, nodes } = await json('plan');
  expect(blocked).toContainEqual(expect.objectContaining({ reason: 'checkout_unusable', nodes: ['dev'], message }));
  expect(nodes).toMatchObject([{ next: null }]);
  expect(snapshotTree(home)).toEqual(before);
  rmSync(join(shop, 'paddock.yml'));
  expect(await json('init dev --private')).toMatchObject({ reason: 'checkout_unusable', message });
  expect(existsSync(join(shop, 'paddock.yml'))).toBe(false);
});

test.each([
  [undefined, 'can edit this directory (y) or has a private copy of it (p)'],
  ['server.invalid', 'has none of your files (y) or a private copy of this directory (p)'],
])('with the server %s, the first up offers a node that %s', async (remote, kinds) => {
  const { home, shop } = project();
  const commandOptions = { file: null, home: null };
  const invocation = {
    cwd: shop,
    env: { HOME: home },
    global: { remote },
    labOptions: { lab: null, remote: remote ?? null },
    arguments: [],
    commandOptions,
  };
  const missing = failure('manifest_not_found', { searchedPaths: [], isExplicit: false });
  expect(await findOffer('up', [missing], invocation as unknown as Invocation)).toMatchObject({
    question: `There is no manifest here. Write paddock.yml with one Ubuntu 24.04 node that ${kinds}, and start it?`,
    variant: 'private',
  });
});
