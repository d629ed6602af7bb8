// The lab that a session of the library reaches while projects are copied, attached and purged.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const host = openLab({ manifest: '' }).with({ env: { PADDOCK_HOME: undefined }, timeoutMs: 300_000 });
rmSync(host.manifest);
afterAll(() => host.close());

const path = (project: string) => join(host.folder, project);
const from = (project: string) => host.with({ cwd: path(project) });
const readMarker = async (session) => (await session.node('meta').exec(['cat', 'marker'])).stdout;

function createProject(project: string) {
  mkdirSync(path(`${project}/test`), { recursive: true });
  writeFileSync(path(`${project}/paddock.yml`), oneNode);
}

async function open(directory: string, options = {}) {
  const session = await paddock.openLab({ cwd: path(directory), env: host.env, ...options });
  onTestFinished(() => session.dispose());
  return session;
}

async function expectUntouched(name: string, action: () => Promise<unknown>) {
  const snapshot = () => [host.named(name).state(), host.vms()];
  const before = snapshot();
  await action();
  expect(snapshot()).toEqual(before);
}

test("a session in a copy of a project never reaches the original's lab", async () => {
  for (const project of ['shop', 'copy/shop']) createProject(project);
  const original = await open('shop/test');
  await original.up();
  await original.node('meta').exec(['sh', '-c', 'echo original >marker']);
  expect(await original.status()).toMatchObject({ lab: 'shop' });

  await expectUntouched('shop', async () => {
    for (const options of [{}, { lab: '.' }]) {
      const copy = await open('copy/shop/test', options);
      const source = { path: path('copy/shop/paddock.yml') };
      expect(await copy.plan()).toMatchObject({ source, nodes: [{ outcome: 'create' }] });
      await expect(readMarker(copy)).rejects.toMatchObject({ reason: 'no_deployment' });
      await copy.destroy({ yes: true });
      await copy.purge({ yes: true });
    }
  });
  expect(await readMarker(original)).toBe('original\n');
});

test('a temporary lab ignores PADDOCK_LAB', async () => {
  await expectUntouched('shop', async () => {
    const temporary = await open('shop', { temporary: true, env: { ...host.env, PADDOCK_LAB: 'shop' } });
    expect((await temporary.status()).nodes).toEqual([]);
    await temporary.dispose();
  });
});

test('a session keeps its lab after attach has selected another', async () => {
  const session = await open('shop');
  await from('shop').check('clone other');
  await from('shop').check('attach other');
  await from('shop').guest('meta', 'echo other >marker');
  expect(await readMarker(await open('shop'))).toBe('other\n');
  expect(await readMarker(session)).toBe('original\n');
  expect(await session.status()).toMatchObject({ lab: 'shop' });

  await session.purge({ yes: true });
  await expectUntouched('other', () => session.purge({ yes: true }));
  await from('shop').check('purge --yes');
  expect(host.vms()).toEqual([]);
});

test('a session whose lab was purged does not reach the project that takes its name', async () => {
  for (const project of ['one/blog', 'two/blog']) createProject(project);
  const openedEarly = await open('one/blog');
  await openedEarly.up();
  await from('one/blog').check('clone trial');
  await from('one/blog').check('attach trial');
  expect(await openedEarly.status()).toMatchObject({ lab: 'blog' });
  for (const line of ['attach blog', 'purge --yes --lab trial']) await from('one/blog').check(line);
  const openedLate = await open('one/blog');
  expect(await openedLate.status()).toMatchObject({ lab: 'blog' });
  await openedLate.purge({ yes: true });

  await from('two/blog').check('up');
  await from('two/blog').guest('meta', 'echo two >marker');
  expect(await from('two/blog').json('status')).toMatchObject({ lab: 'blog' });
  await expectUntouched('blog', async () => {
    for (const session of [openedEarly, openedLate]) {
      await expect(readMarker(session)).rejects.toMatchObject({ reason: 'no_deployment' });
      expect(await session.status()).toMatchObject({ nodes: [] });
      await session.destroy({ yes: true });
      await session.purge({ yes: true });
    }
  });
});
