import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { detectFormat } from '../../../../src/backends/qemu/storage/volumes.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

let folder = '';
beforeAll(() => {
  folder = temporaryDirectory('paddock-odd-');
});

test('rejects a FIFO at an image path without waiting for a writer', async () => {
  const file = join(folder, 'pipe');
  execFileSync('mkfifo', [file]);
  const problem = 'it is not a regular file';
  expect(await detectFormat(file)).toMatchObject({ failures: [{ reason: 'image_unreadable', file, problem }] });
});

test('rejects a directory at an image path', async () => {
  expect(await detectFormat(folder)).toMatchObject({ failures: [{ reason: 'image_unreadable', file: folder }] });
});
