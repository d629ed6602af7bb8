import { chownSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { inspectShare } from '../../../../src/host/state/node-files.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const shareProblem = async (source: string, uid: number) => (await inspectShare(source, uid)).problem;

let base = '';
const uid = process.getuid?.() ?? 0;

beforeEach(() => {
  base = temporaryDirectory('paddock-share-');
  mkdirSync(join(base, 'a/b'), { recursive: true });
});

it('accepts a directory owned by the caller', async () => {
  expect(await shareProblem(join(base, 'a/b'), uid)).toBeNull();
});

it('identifies a directory independently of its name', async () => {
  const look = async (name: string) => (await inspectShare(join(base, name), uid)) as { readonly identity?: string };
  const before = await look('a/b');
  expect(before.identity).toMatch(/^\d+:\d+$/u);
  renameSync(join(base, 'a/b'), join(base, 'kept'));
  mkdirSync(join(base, 'a/b'));
  expect(await look('kept')).toEqual(before);
  expect(await look('a/b')).not.toEqual(before);
});

it('reports a missing path or a non-directory', async () => {
  writeFileSync(join(base, 'file'), '');
  expect(await shareProblem(join(base, 'a/c'), uid)).toBe('does not exist');
  expect(await shareProblem(join(base, 'file'), uid)).toBe('is not a directory');
  expect(await shareProblem(join(base, 'file/x'), uid)).toBe('cannot be inspected (ENOTDIR)');
  expect(await shareProblem('/', uid)).toContain('root directory');
});

it('refuses a symlink in any path component', async () => {
  symlinkSync('a', join(base, 'link'));
  expect(await shareProblem(join(base, 'link'), uid)).toBe('is a symlink');
  expect(await shareProblem(join(base, 'link/b'), uid)).toBe(`leads through the symlink ${join(base, 'link')}`);
  renameSync(join(base, 'a/b'), join(base, 'kept'));
  symlinkSync(join(base, 'kept'), join(base, 'a/b'));
  expect(await shareProblem(join(base, 'a/b'), uid)).toBe('is a symlink');
});

it('reports the owner of a directory that belongs to another user', async () => {
  if (uid === 0) chownSync(join(base, 'a/b'), 12_345, 12_345);
  const owner = uid === 0 ? 12_345 : uid;
  const asked = uid === 0 ? 0 : uid + 1;
  expect(await shareProblem(join(base, 'a/b'), asked)).toBe(`belongs to user ${owner}, not to you (${asked})`);
});
