import { execFileSync } from 'node:child_process';
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { importImage } from '../../../../src/backends/qemu/storage/import.ts';
import { createImage } from '../../../../src/backends/qemu/storage/volumes.ts';
import { ok } from '../../../../src/core/errors/result.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const directory = temporaryDirectory('nocow-');
const sizeBytes = 2 ** 20;
const lock = { stillOwned: async () => ok(undefined) };

it.each([false, true])(
  'a disk is created and imported without copy-on-write (with a snapshot: %s)',
  async (hasSnapshot) => {
    const creations: string[] = [];
    const run = async ({ executable, arguments: args }) => {
      if (args[0] === 'create') creations.push(args.join(' '));
      return ok({ stdout: execFileSync(executable, args, { encoding: 'utf8' }), stderr: '' });
    };
    const host = { platform: 'linux', arch: 'amd64', searchPath: process.env['PATH'], programs: { run } };
    const [file, raw] = [join(directory, `${hasSnapshot}.qcow2`), join(directory, 'source.raw')];
    writeFileSync(raw, Buffer.alloc(sizeBytes, 'x'));
    expect(await createImage({ file, sizeBytes, base: null, lock }, host)).toMatchObject({ ok: true });
    if (hasSnapshot) execFileSync('qemu-img', ['snapshot', '-c', 'kept', file]);
    const source = { file: raw, format: 'raw', sizeBytes };
    expect(await importImage({ file, source, timeoutMs: 60_000 }, lock, host)).toMatchObject({ ok: true });

    expect(creations).toEqual([expect.stringContaining('-o nocow=on'), expect.stringContaining('-o nocow=on')]);
    expect(execFileSync('qemu-img', ['compare', file, raw], { encoding: 'utf8' })).toContain('identical');
    expect(execFileSync('qemu-img', ['snapshot', '-l', file], { encoding: 'utf8' }).includes('kept')).toBe(hasSnapshot);
    expect(statSync(file).mode & 0o777).toBe(0o600);
  },
);
