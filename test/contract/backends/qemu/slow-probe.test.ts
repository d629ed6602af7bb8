import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import timers from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { probeAccelerator } from '../../../../src/backends/qemu/host/capabilities.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

/** The simulated duration of each probe guest. A timeout ends at once if it is shorter, and otherwise never. */
const durationsMs = { quick: 0, slow: 3500, hanging: Infinity };
let running = { durationMs: 0, release: '' };

function simulateTimeout(timeoutMs, value) {
  if (timeoutMs < running.durationMs) return Promise.resolve(value);
  writeFileSync(running.release, '');
  return new Promise(() => undefined);
}

replaceBuiltin([timers, { setTimeout: simulateTimeout }]);

/** The host uses HVF, which needs no device file. */
function openHost() {
  const cache = temporaryDirectory('probe-');
  const emulator = join(cache, 'qemu');
  writeFileSync(emulator, '#!/bin/sh\nuntil rm "$0.release"; do sleep 0.02; done 2>/dev/null; exit 85', {
    mode: 0o755,
  });
  async function probe(guest, { bootId = 'boot', build = 'build', accelerators = ['hvf'], ...more } = {}) {
    running = { durationMs: durationsMs[guest], release: `${emulator}.release` };
    const host = { cache, platform: 'darwin', arch: 'amd64', processes: { self: () => ({ bootId }) } };
    const features = { emulator, build, accelerators, machines: ['pc-q35-7.2'] };
    return (await probeAccelerator({ arch: 'amd64', requested: 'auto', features, ...more }, host)).value;
  }
  return { probe, file: join(cache, 'accelerator-amd64-hvf.json') };
}

const works = { accelerator: 'hvf' };
const timedOutAfter = (seconds) => ({ accelerator: 'tcg', reason: expect.stringContaining(`within ${seconds} s`) });

describe('a slow accelerator probe', () => {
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
