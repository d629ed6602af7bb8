import { mkdirSync, mkdtempSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import type * as fs from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { listKnownFiles } from '../../../../src/host/files/fs.ts';
import { listNodeDirectories } from '../../../../src/host/state/lab-directory.ts';

vi.mock('node:fs/promises', async (importOriginal) => {
  const original = await importOriginal<typeof fs>();
  return {
    ...original,
    async readdir(path: string) {
      if (path.endsWith('/deleted')) rmdirSync(path);
      const names = await original.readdir(path);
      if (names.includes('deleted.key')) rmSync(`${path}/deleted.key`);
      return names;
    },
  };
});

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'paddock-listing-'));
  onTestFinished(() => {
    rmSync(directory, { recursive: true });
  });
  return directory;
}

test('a node directory that another command deletes during the listing belongs to no node', async () => {
  const nodes = temporaryDirectory();
  mkdirSync(join(nodes, 'deleted'));

  expect(await listNodeDirectories(nodes)).toEqual({
    ok: true,
    value: [{ name: 'deleted', identity: null, fallbackName: null, hasRun: false }],
  });
});

test('a directory that another command deletes during the listing has no known files', async () => {
  const directory = join(temporaryDirectory(), 'deleted');
  mkdirSync(directory);

  expect(await listKnownFiles(directory, () => true)).toEqual({ ok: true, value: [] });
});

test('a file that another command deletes during the listing is not a foreign file', async () => {
  const directory = temporaryDirectory();
  for (const name of ['deleted.key', 'kept.key']) writeFileSync(join(directory, name), '');

  expect(await listKnownFiles(directory, () => true)).toEqual({ ok: true, value: ['kept.key'] });
});
