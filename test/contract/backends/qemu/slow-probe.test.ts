import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { probeAccelerator } from '../../../../src/backends/qemu/host/capabilities.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const guests = { quick: 'exit 85', slow: 'sleep 3.5; exit 85', hanging: 'exec sleep 60' };

/** The host uses HVF, which needs no device file. */
function openHost() {
  const cache = temporaryDirectory('probe-');
  const emulator = join(cache, 'qemu');
  async function probe(guest, { bootId = 'boot', build = 'build', accelerators = ['hvf'], ...more } = {}) {
    writeFileSync(emulator, `#!/bin/sh\n${guests[guest]}`, { mode: 0o755 });
    const host = { cache, platform: 'darwin', arch: 'amd64', processes: { self: () => ({ bootId }) } };
    const features = { emulator, build, accelerators, machines: ['pc-q35-7.2'] };
    return (await probeAccelerator({ arch: 'amd64', requested: 'auto', features, ...more }, host)).value;
  }
  return { probe, file: join(cache, 'accelerator-amd64-hvf.json') };
}

const works = { accelerator: 'hvf' };
const timedOutAfter = (seconds) => ({ accelerator: 'tcg', reason: expect.stringContaining(`within ${seconds} s`) });

describe('a slow accelerator probe', { timeout: 60_000 }, () => {
  test('is repeated after a minute, or on request', async () => {
    const { probe, file } = openHost();
    expect(await probe('hanging')).toMatchObject(timedOutAfter(3));
    expect(await probe('quick')).toMatchObject(timedOutAfter(3));
    const slow = JSON.parse(readFileSync(file, 'utf8'));
    expect(await probe('quick', { retryFailed: true })).toMatchObject(works);
    writeFileSync(file, JSON.stringify({ ...slow, probedAtMs: slow.probedAtMs - 60_000 }));
    expect(await probe('quick')).toMatchObject(works);
  });

  test('passes after a reboot and an upgrade of a host where the accelerator worked', async () => {
    const { probe } = openHost();
    expect(await probe('quick')).toMatchObject(works);
    expect(await probe('slow', { bootId: 'next', build: 'next' })).toMatchObject(works);
  });

  test('passes after commands that could not use the accelerator', async () => {
    const { probe } = openHost();
    expect(await probe('quick')).toMatchObject(works);
    expect(await probe('quick', { accelerators: [] })).toMatchObject({ accelerator: 'tcg' });
    expect(await probe('quick', { accelerators: [] })).toMatchObject({ accelerator: 'tcg' });
    expect(await probe('slow')).toMatchObject(works);
  });

  test('gets the longer time only once if the accelerator has stopped working', async () => {
    const { probe } = openHost();
    expect(await probe('quick')).toMatchObject(works);
    expect(await probe('hanging', { bootId: 'next' })).toMatchObject(timedOutAfter(15));
    expect(await probe('hanging', { bootId: 'next', retryFailed: true })).toMatchObject(timedOutAfter(3));
  });
});
