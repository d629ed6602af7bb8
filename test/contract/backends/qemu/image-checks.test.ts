import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { detectFormat, isBlankImage, isTruncatedImage } from '../../../../src/backends/qemu/storage/volumes.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { needs } from '../../../setup/needs.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const present = spawnSync('qemu-img', ['--version']).status === 0;

let folder: string;
let file: string;
const img = (...words: readonly string[]) => execFileSync('qemu-img', words);
const io = (...commands: readonly string[]) =>
  execFileSync('qemu-io', ['-d', 'unmap', ...commands.flatMap((command) => ['-c', command]), file]);

/** Writes data in two 512 MiB regions with separate tables. The second table follows the data of the first. */
const twoRegions = ['write -q -P 1 0 1M', 'write -q -P 2 600M 1M'] as const;

beforeEach(() => {
  folder = temporaryDirectory('paddock-image-');
  file = join(folder, 'disk.qcow2');
});

describe('an image', needs('qemu-img', present), () => {
  test.each<readonly [string, readonly string[], () => unknown]>([
    ['that was just made', [], () => undefined],
    ['that is written to', [], () => io(...twoRegions)],
    ['whose last cluster is written in part', [], () => io('write -q 0 512', 'write -q 700M 512')],
    ['of the older version', ['-o', 'compat=0.10'], () => io(...twoRegions)],
    ['with small clusters', ['-o', 'cluster_size=4k'], () => io(...twoRegions)],
    ['with preallocation', ['-o', 'preallocation=metadata'], () => io('write -q 0 1M')],
    ['of which all was discarded', [], () => io(...twoRegions, 'discard -q 0 1G')],
    ['with zeros over data', [], () => io(...twoRegions, 'write -q -z 600M 1M', 'write -q -z -u 0 1M')],
    [
      'with a restored snapshot',
      [],
      () => {
        io(twoRegions[0]);
        img('snapshot', '-c', 'one', file);
        io(...twoRegions);
        img('snapshot', '-c', 'two', file);
        img('snapshot', '-a', 'one', file);
        img('snapshot', '-d', 'two', file);
      },
    ],
    [
      'that has grown',
      [],
      () => {
        io(...twoRegions);
        img('resize', '-q', file, '+16T');
        io('write -q 15T 1M');
      },
    ],
    [
      'that is compressed',
      [],
      () => {
        io(...twoRegions);
        const whole = join(folder, 'whole.qcow2');
        img('convert', '-f', 'qcow2', '-O', 'qcow2', file, whole);
        img('convert', '-c', '-f', 'qcow2', '-O', 'qcow2', whole, file);
      },
    ],
  ])('%s is intact', async (_, options, prepare) => {
    img('create', '-q', '-f', 'qcow2', ...options, file, '1G');
    prepare();
    expect(await isTruncatedImage(file)).toBe(false);
  });

  test('is truncated if it ends before any of its clusters or tables', async () => {
    img('create', '-q', '-f', 'qcow2', file, '1G');
    io(...twoRegions);
    // Truncate through the data and table of the second region, then of the first, then the initial metadata.
    for (let length = statSync(file).size - 65_536; length > 100; length -= 65_536) {
      truncateSync(file, length);
      expect(await isTruncatedImage(file), String(length)).toBe(true);
    }
  });

  test('with compression is truncated if it ends at the start of its last cluster', async () => {
    const raw = join(folder, 'raw');
    writeFileSync(raw, Buffer.alloc(2 ** 20, Array.from({ length: 4099 }, (_, at) => String(at * at)).join()));
    img('convert', '-c', '-f', 'raw', '-O', 'qcow2', raw, file);
    expect(await isTruncatedImage(file)).toBe(false);
    truncateSync(file, 6 * 65_536);
    expect(await isTruncatedImage(file)).toBe(true);
  });

  releaseTest('is intact while QEMU runs and after QEMU is killed', async () => {
    img('create', '-q', '-f', 'qcow2', file, '4G');
    for (let round = 0; round < 4; round += 1) {
      const writer: ChildProcess = spawn('qemu-io', [file], { stdio: ['pipe', 'ignore', 'ignore'] });
      writer.stdin?.on('error', () => undefined);
      const commands = Array.from({ length: 4000 }, (_, at) => {
        const flush = at % 50 === 49 ? 'flush\n' : '';
        return `aio_write -q ${(at * 7919 + round * 131) % 65_536}k ${4 * (1 + (at % 40))}k\n${flush}`;
      });
      writer.stdin?.write(commands.join(''));
      const ended = once(writer, 'exit');
      // On a busy host, the writer takes longer to start than a round lasts.
      while (statSync(file).size <= 2 ** 20) expect(await isTruncatedImage(file)).toBe(false);
      const until = performance.now() + 20 + round * 40;
      while (performance.now() < until) expect(await isTruncatedImage(file)).toBe(false);
      writer.kill('SIGKILL');
      await ended;
      expect(await isTruncatedImage(file)).toBe(false);
    }
    expect(statSync(file).size).toBeGreaterThan(2 ** 20);
  });
});

test('does not report an invalid or missing image as truncated', async () => {
  expect(await isTruncatedImage(file)).toBe(false);
  expect(await isTruncatedImage(import.meta.filename)).toBe(false);
  expect(await isTruncatedImage(tmpdir())).toBe(false);
});

const make = (size: string): void => void execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', file, size]);
const write = (at: string): void => void execFileSync('qemu-io', ['-c', `write -q -P 1 ${at} 64k`, file]);

describe('a disk', needs('qemu-img', present), () => {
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

test('rejects a FIFO at an image path without waiting for a writer', async () => {
  execFileSync('mkfifo', [file]);
  const problem = 'it is not a regular file';
  expect(await detectFormat(file)).toMatchObject({ failures: [{ reason: 'image_unreadable', file, problem }] });
});

test('rejects a directory at an image path', async () => {
  expect(await detectFormat(folder)).toMatchObject({ failures: [{ reason: 'image_unreadable', file: folder }] });
});
