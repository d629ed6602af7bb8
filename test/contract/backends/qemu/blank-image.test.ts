import { execFileSync, spawnSync } from 'node:child_process';
import { statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { isBlankImage } from '../../../../src/backends/qemu/storage/volumes.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { needs } from '../../../setup/needs.ts';

const present = spawnSync('qemu-img', ['--version']).status === 0;

let folder: string;
let file: string;
const make = (size: string): void => void execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', file, size]);
const write = (at: string): void => void execFileSync('qemu-io', ['-c', `write -q -P 1 ${at} 64k`, file]);

beforeEach(() => {
  folder = temporaryDirectory('paddock-blank-');
  file = join(folder, 'disk.qcow2');
});

describe('an image', needs('qemu-img', present), () => {
  test.each(['1M', '16M', '128G', '4T', '16T'])('of %s is blank when new and after growing', async (size) => {
    make(size);
    expect(await isBlankImage(file)).toEqual({ ok: true, value: true });
    execFileSync('qemu-img', ['resize', '-q', file, '+8T']);
    expect(await isBlankImage(file)).toEqual({ ok: true, value: true });
  });

  test('is not blank with one cluster at its end', async () => {
    make('1G');
    write('1023M');
    expect(await isBlankImage(file)).toEqual({ ok: true, value: false });
  });

  test('is not blank if truncation removed its data', async () => {
    make('128M');
    write('0');
    for (const length of [statSync(file).size - 65_536, 200_000, 196_610, 100_000]) {
      truncateSync(file, length);
      expect(await isBlankImage(file), String(length)).toEqual({ ok: true, value: false });
    }
  });

  test('is not blank after all data was discarded', async () => {
    make('128M');
    write('0');
    execFileSync('qemu-io', ['-d', 'unmap', '-c', 'discard -q 0 128M', file]);
    expect(await isBlankImage(file)).toEqual({ ok: true, value: false });
  });
});

test('fails for an invalid or missing image', async () => {
  expect(await isBlankImage(file)).toMatchObject({ failures: [{ reason: 'file_error', code: 'ENOENT' }] });
  expect(await isBlankImage(import.meta.filename)).toMatchObject({ failures: [{ reason: 'image_unreadable' }] });
});
