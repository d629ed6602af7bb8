import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout, program } from '../../lab/checkout.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { paddock } from './built-library.ts';
import { releaseTest } from '../../setup/tiers.ts';

function sandbox() {
  const cwd = temporaryDirectory('paddock-library-');
  const unset = Object.keys(process.env).filter((name) => /^(XDG_|PADDOCK_(HOME|LAB|CACHE))/u.test(name));
  return { cwd, env: { ...Object.fromEntries(unset.map((name) => [name, undefined])), HOME: cwd, TMPDIR: cwd } };
}

const usageError = { name: 'PaddockError', reason: 'usage_error' };

describe('openLab', () => {
  test('plans an inline manifest, and leaves nothing of a temporary lab', async () => {
    const host = sandbox();
    const manifest = { all: { hosts: { '10.10.10.10': { nodename: 'db' } } } };
    const lab = await paddock.openLab({ ...host, manifest, temporary: true });
    expect((await lab.plan()).nodes).toMatchObject([{ name: 'db', outcome: 'create' }]);
    expect((await lab.status()).nodes).toEqual([]);
    expect((await lab.status({ check: true })).nodes).toEqual([]);
    await Promise.all([lab.dispose(), lab.dispose()]);
    await expect(lab.plan()).rejects.toMatchObject(usageError);
    await expect(paddock.openLab({ ...host, temporary: true, signal: AbortSignal.abort('why') })).rejects.toMatchObject(
      { reason: 'interrupted', cause: 'why' },
    );
    expect(readdirSync(host.cwd)).toEqual([]);
  });

  test('gives the same plan and the same failure as the CLI', async () => {
    const host = sandbox();
    const lab = await paddock.openLab({ ...host, home: 'home', file: 'lab.yml' });
    const args = [program, 'plan', '--json', '--home', lab.home, '-f', 'lab.yml'];
    const fromCli = async () => JSON.parse((await execa(process.execPath, args, { ...host, reject: false })).stdout);
    const error = await lab.plan().catch((thrown) => thrown);
    expect(error).toBeInstanceOf(paddock.PaddockError);
    expect(error).toMatchObject({ reason: 'manifest_not_found', failures: (await fromCli()).failures });
    writeFileSync(join(host.cwd, 'lab.yml'), oneNode);
    expect(await lab.plan()).toEqual(await fromCli());
  });

  releaseTest("selects the project's own lab, and refuses a name beside PADDOCK_HOME", async () => {
    const { cwd, env } = sandbox();
    for (const name of ['a', 'b']) mkdirSync(join(cwd, name));
    await execa(process.execPath, [program, 'init'], { cwd: join(cwd, 'a'), env });
    writeFileSync(join(cwd, 'b', 'paddock.yml'), oneNode);
    const other = { cwd: join(cwd, 'b'), env, file: 'paddock.yml' };
    await expect(paddock.openLab({ cwd, env })).rejects.toMatchObject({ reason: 'lab_not_selected' });
    expect(await (await paddock.openLab(other)).plan()).toMatchObject({ lab: 'b' });
    await expect(
      paddock.openLab({ cwd, lab: 'b', env: { ...env, PADDOCK_HOME: join(cwd, 'home') } }),
    ).rejects.toMatchObject({ reason: 'lab_ambiguous' });
  });

  test('discards data from a nested repository only by name', async () => {
    const { cwd, env } = sandbox();
    const [shop, nested] = [join(cwd, 'shop'), join(cwd, 'shop/vendor')];
    await execa('git', ['init', shop]);
    await execa(process.execPath, [program, 'init', 'dev'], { cwd: shop, env });
    await execa('git', ['init', nested]);
    const purge = async (options) => (await paddock.openLab({ cwd: nested, env, ...options })).purge({ yes: true });
    await expect(purge({})).rejects.toMatchObject({ reason: 'lab_name_required' });
    await purge({ file: '../paddock.yml' });
  });

  test.each([
    { home: 'x', temporary: true },
    { lab: 'x', temporary: true },
    { file: 'x', manifest: '' },
    { home: '' },
    { temp: true },
    { lab: '../x' },
  ])('rejects %j', async (options) => {
    await expect(paddock.openLab({ ...sandbox(), ...options })).rejects.toMatchObject(usageError);
  });
});

test('a mistaken argument never selects the whole lab or approves a deletion', async () => {
  const lab = await paddock.openLab({ ...sandbox(), manifest: oneNode });
  for (const options of [{ nodes: [] }, { nodes: 'db' }, { node: 'db' }, ['db'], 'db', null, { yes: 'false' }])
    await expect(lab.destroy(options)).rejects.toMatchObject(usageError);
  await expect(lab.purge({ nodes: ['db'], yes: true })).rejects.toMatchObject(usageError);
  for (const parallel of [0, 1.5, '2']) await expect(lab.stop({ parallel })).rejects.toMatchObject(usageError);
  await expect(lab.resume({ wait: false, setClock: true })).rejects.toMatchObject(usageError);
  await expect(lab.node('db').exec('uname -a')).rejects.toMatchObject(usageError);
  expect(() => lab.node('db.other')).toThrow(paddock.PaddockError);
});

releaseTest('the library prints nothing, leaves the process unchanged and lets it exit', async () => {
  const script = `
    import assert from 'node:assert';
    import fs from 'node:fs';
    import v8 from 'node:v8';
    const observe = () => [Reflect.ownKeys(globalThis), process.eventNames(), process.emit, process.cwd, fs.close,
      process.umask(), process.cwd(), { ...process.env }, v8.cachedDataVersionTag()];
    const before = observe();
    const { openLab } = await import('paddock');
    const lab = await openLab({ manifest: ${JSON.stringify(oneNode)}, temporary: true });
    const signal = AbortSignal.timeout(600_000);
    await Promise.all(Array.from({ length: 11 }, () => lab.plan({ signal })));
    await assert.rejects(lab.network.heal(), { reason: 'no_deployment' });
    assert.deepStrictEqual(observe(), before);`;
  const result = await execa(process.execPath, ['--input-type=module', '-e', script], {
    cwd: checkout,
    env: sandbox().env,
    all: true,
    timeout: 100_000,
  });
  expect(result.all).toBe('');
});

describe('the package', () => {
  test('exports two values, and every file by its path', () => {
    expect(Object.keys(paddock).sort()).toEqual(['PaddockError', 'openLab', 'purgeMissing']);
    for (const path of ['package.json', 'schemas/manifest.schema.json', 'dist/paddock.cjs'])
      expect(createRequire(import.meta.url).resolve(`paddock/${path}`)).toBe(join(checkout, path));
  });

  releaseTest('passes publint and are-the-types-wrong, and its declarations compile alone', async () => {
    const directory = temporaryDirectory('paddock-tarball-');
    const run = execa({ cwd: checkout, preferLocal: true });
    await run`npm pack --pack-destination ${directory}`;
    const tarball = join(directory, readdirSync(directory)[0]);
    expect((await run`publint run --strict ${tarball}`).exitCode).toBe(0);
    expect((await run`attw --no-definitely-typed ${tarball}`).stdout).toContain('No problems found');
    expect(
      (await run`tsc --ignoreConfig --noEmit --strict --skipDefaultLibCheck --target es2020 dist/library.d.cts`).stdout,
    ).toBe('');
  });
});
