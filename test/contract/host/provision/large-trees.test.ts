// Large files in `copy` steps: stored digests, limits, and edits during a transfer.
import { execFileSync } from 'node:child_process';
import fs, { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { checkSize, inspectTree, pack } from '../../../../src/host/provision/files.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { firstRows } from '../../../setup/tiers.ts';
import { reasonsOf, valueOf } from '../../../unit/engine/lab.ts';

const open = vi.fn(fs.openSync);
replaceBuiltin([fs, { openSync: open }]);

let cwd = '';
const sh = (script) => execFileSync('sh', ['-ec', `umask 022; ${script}`], { cwd });
const treeOf = (name, more = {}) => ({
  subject: 'step a',
  path: join(cwd, name),
  source: 'contents',
  excluded: [],
  ...more,
});
const overwrite = 'echo x | dd of=d/large conv=notrunc status=none';

async function inspect({ isWritable = true, ...more } = {}) {
  open.mockClear();
  const file = valueOf(await inspectTree(treeOf('d', more), { directory: join(cwd, 'cache'), isWritable }));
  return { file, readsLarge: open.mock.calls.some(([path]) => basename(path) === 'large') };
}

const withoutCache = async (more) => valueOf(await inspectTree(treeOf('d', more)));

beforeEach(() => {
  cwd = temporaryDirectory('paddock-large-');
  sh('mkdir d; echo a >d/a; echo z >d/z; truncate -s 3M d/large');
});
afterEach(() => vi.unstubAllEnvs());

test('a tree with a large file has the digests of Paddock 0.6, also from the cache', async () => {
  const released = {
    digest: '19fafd3921caa91bf30ce813c8690c803abdf3866bcf450906d5500551038faa',
    legacyDigest: '52d61f28ec00ffa9c9a2f04a7ad06d5a457e6e7a7f6c06b8f63b17770b0c7406',
    part: { digest: 'daa1b8a4fa8cb0ac' },
  };
  expect(await inspect()).toMatchObject({ file: released, readsLarge: true });
  expect(await inspect()).toMatchObject({ file: released, readsLarge: false });
});

describe.each(firstRows(1, ['3M', '257M']))('with a file of %s', (size) => {
  test('an unchanged file is not read again, and an edit that keeps its size and time is noticed', async () => {
    sh(`truncate -s ${size} d/large`);
    const { file } = await inspect();
    sh('touch d/a');
    expect(await inspect({ isWritable: false })).toEqual({ file, readsLarge: false });

    sh(`touch -r d/large time; ${overwrite}; touch -r time d/large`);
    const edited = await inspect();
    expect(edited.file.digest).not.toBe(file.digest);

    sh('echo b >d/a');
    const beside = await inspect();
    expect(beside).toEqual({ file: await withoutCache(), readsLarge: size === '3M' });
    expect(beside.file.digest).not.toBe(edited.file.digest);
  });
});

test.each(['contents', 'input', 'project'])(
  'no stored digest of a tree as %s depends on a password',
  async (source) => {
    const stored = [];
    for (const password of ['one', 'two']) {
      sh(`echo ${password} >d/z`);
      await inspect({ source, excluded: source === 'contents' ? [join(cwd, 'd/z')] : [] });
      stored.push(String(sh('cat cache/*/*')));
    }
    expect(stored[1]).toBe(stored[0]);
  },
);

test('a read-only command stores nothing', async () => {
  await inspect({ isWritable: false });
  expect(existsSync(join(cwd, 'cache'))).toBe(false);
});

test.each(['truncate -s 9 cache/*/*', 'chmod 777 cache/*', 'rm -r cache; touch cache'])(
  'the files are read after: %s',
  async (damage) => {
    const { file } = await inspect();
    sh(damage);
    expect(await inspect()).toEqual({ file, readsLarge: true });
  },
);

test.each([
  ['5G', 'd/', 'elsewhere', true],
  ['5G', 'd/', '.', true],
  ['5G', 'd/', 'd', false],
  ['5G', './', 'd', false],
  ['3M', 'd/', 'd', true],
  ['33G', 'd/', 'elsewhere', false],
])('%s in %s, with the home directory %s, is accepted: %s', async (size, path, home, ok) => {
  sh(`truncate -s ${size} d/large`);
  vi.stubEnv('HOME', join(cwd, home));
  open.mockClear();
  expect(await (ok ? checkSize : inspectTree)(treeOf(path))).toMatchObject({ ok });
  expect(open).not.toHaveBeenCalled();
});

test.each([
  [overwrite, ['step_file_unusable']],
  ['truncate -s 2M d/large', ['step_file_unusable']],
  ['echo more >>d/large', []],
])('a payload is complete only if its data is that of one version: %s', async (edit, reasons) => {
  sh('touch -d yesterday d/large');
  const payload = valueOf(await pack(treeOf('d/large', { source: 'file' })));
  const found = [];
  let sentBytes = 0;
  for await (const chunk of payload.read()) {
    if (sentBytes === 0) sh(edit);
    if (chunk.ok) sentBytes += chunk.value.length;
    else found.push(...reasonsOf(chunk));
  }
  expect([found, sentBytes === payload.sizeBytes]).toEqual([reasons, reasons.length === 0]);
});
