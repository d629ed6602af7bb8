import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { compareWithSnapshot } from '../../../src/backends/qemu/storage/snapshot-table.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

test.each([
  ['write -P 2 0 512', 'changed'],
  ['write 900M 512', 'changed'],
  ['write -z 0 64k', 'changed'],
  ['truncate 2G', 'changed'],
  ['read 0 64k', 'unchanged'],
])('after "%s", an image is %s until it is reverted', async (command, expected) => {
  const file = join(temporaryDirectory('paddock-table-'), 'disk.qcow2');
  const snapshot = (flag, name) => execFileSync('qemu-img', ['snapshot', flag, name, file]);
  const compare = async (name) => (await compareWithSnapshot(file, name)).value;
  execFileSync('qemu-img', ['create', '-f', 'qcow2', file, '1G']);
  snapshot('-c', 'older');
  execFileSync('qemu-io', ['-c', 'write -P 1 0 64k', file]);
  snapshot('-c', 'saved');
  execFileSync('qemu-io', ['-c', command, file]);
  expect(await compare('saved')).toBe(expected);
  snapshot('-a', 'saved');
  snapshot('-d', 'older');
  expect([await compare('saved'), await compare('older')]).toEqual(['unchanged', 'missing']);
});
