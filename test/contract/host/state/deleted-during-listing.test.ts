import { mkdirSync, rmdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import fs from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { listKnownFiles } from '../../../../src/host/files/fs.ts';
import { listNodeDirectories } from '../../../../src/host/state/lab-directory.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';

async function readdir(path: string) {
  if (path.endsWith('/deleted')) rmdirSync(path);
  const names = await fs.readdir(path);
  if (names.includes('deleted.key')) rmSync(`${path}/deleted.key`);
  return names;
}
replaceBuiltin([fs, { readdir }]);

test('a node directory that another command deletes during the listing belongs to no node', async () => {
  const nodes = temporaryDirectory('paddock-listing-');
  mkdirSync(join(nodes, 'deleted'));

  expect(await listNodeDirectories(nodes)).toEqual({
    ok: true,
    value: [{ name: 'deleted', identity: null, fallbackName: null, hasRun: false }],
  });
});

test('a directory that another command deletes during the listing has no known files', async () => {
  const directory = join(temporaryDirectory('paddock-listing-'), 'deleted');
  mkdirSync(directory);

  expect(await listKnownFiles(directory, () => true)).toEqual({ ok: true, value: [] });
});

test('a file that another command deletes during the listing is not a foreign file', async () => {
  const directory = temporaryDirectory('paddock-listing-');
  for (const name of ['deleted.key', 'kept.key']) writeFileSync(join(directory, name), '');

  expect(await listKnownFiles(directory, () => true)).toEqual({ ok: true, value: ['kept.key'] });
});

test('a deleted file hides none of the foreign files beside it', async () => {
  const directory = temporaryDirectory('paddock-listing-');
  writeFileSync(join(directory, 'deleted.key'), '');
  mkdirSync(join(directory, 'folder'));
  symlinkSync('folder', join(directory, 'link'));

  expect(await listKnownFiles(directory, () => true)).toMatchObject({
    failures: [
      { reason: 'foreign_file', kind: 'folder' },
      { reason: 'foreign_file', kind: 'symlink' },
    ],
  });
});
