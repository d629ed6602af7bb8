import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { HostFeatures } from '../../../../src/ports/backend.ts';
import { runAcceleratorProbe } from '../../../../src/backends/qemu/host/capabilities.ts';
import { createBackendFixture, must } from '../hypervisor/fixture.ts';
import { installFakeQemu } from '../../../fakes/install-fake-qemu.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const assembleScript = join(import.meta.dirname, '../../../../qemu/accelerator-probe/assemble.mjs');

async function prepare() {
  const fake = installFakeQemu(temporaryDirectory('fake-qemu-'));
  const bench = createBackendFixture({ searchPath: fake.folder });
  const features = must(await bench.hypervisor.features('amd64'));
  return { fake, bench, features };
}

function request(features: HostFeatures, requested: 'auto' | 'kvm' | 'hvf' | 'tcg') {
  return { arch: 'amd64', requested, features } as const;
}

test('explicit software emulation needs no probe', async () => {
  const { bench, features } = await prepare();
  expect(must(await bench.hypervisor.probeAccelerator(request(features, 'tcg')))).toEqual({
    accelerator: 'tcg',
    reason: expect.any(String),
  });
  expect(await bench.hypervisor.cachedAccelerator('amd64')).toBeNull();
});

test('rejects an unavailable accelerator by name, while auto falls back', async () => {
  const { bench, features } = await prepare();
  const without: HostFeatures = { ...features, accelerators: ['tcg'] };
  expect(await bench.hypervisor.probeAccelerator(request(without, 'hvf'))).toMatchObject({
    failures: [{ reason: 'accelerator_unavailable', accelerator: 'hvf' }],
  });
  const report = { accelerator: 'tcg', reason: 'this QEMU is built without kvm' };
  expect(must(await bench.hypervisor.probeAccelerator(request(without, 'auto')))).toEqual({
    ...report,
    isFallback: true,
  });
  expect(await bench.hypervisor.cachedAccelerator('amd64')).toEqual(report);
});

test('guests of another architecture are emulated, without a probe', async () => {
  const { bench, features } = await prepare();
  const foreign = { ...request(features, 'auto'), arch: 'arm64' } as const;
  expect(must(await bench.hypervisor.probeAccelerator(foreign))).toMatchObject({
    accelerator: 'tcg',
    isFallback: true,
  });
  const kvm = { ...foreign, requested: 'kvm' } as const;
  expect(await bench.hypervisor.probeAccelerator(kvm)).toMatchObject({
    failures: [{ reason: 'accelerator_unavailable' }],
  });
});

test('kills a probe guest at the timeout', async () => {
  const { features } = await prepare();
  const ending = await runAcceleratorProbe(features.emulator, ['-accel', 'kvm', '-bios', 'x'], 500);
  expect(ending).toMatchObject({ timedOut: true, exitStatus: null, signal: 'SIGKILL' });
});

test('invalidates the cache after a reboot or a QEMU change', async () => {
  const { bench, features } = await prepare();
  must(await bench.hypervisor.probeAccelerator(request({ ...features, accelerators: ['tcg'] }, 'auto')));
  const file = join(bench.host.cache, 'accelerator-amd64-kvm.json');
  const remembered = JSON.parse(readFileSync(file, 'utf8')) as { bootId: string };
  writeFileSync(file, JSON.stringify({ ...remembered, bootId: 'another' }));
  expect(await bench.hypervisor.cachedAccelerator('amd64')).toBeNull();
  writeFileSync(file, JSON.stringify(remembered));
  expect(await bench.hypervisor.cachedAccelerator('amd64')).not.toBeNull();
  utimesSync(features.emulator, new Date(), new Date(2020, 1, 1));
  expect(await bench.hypervisor.cachedAccelerator('amd64')).toBeNull();
  writeFileSync(file, 'damaged');
  expect(await bench.hypervisor.cachedAccelerator('amd64')).toBeNull();
});

test.each([
  ['amd64', 'as'],
  ['arm64', 'aarch64-linux-gnu-as'],
])('the bundled %s probe matches its assembled source', (arch, assembler) => {
  if (spawnSync(assembler, ['--version']).status !== 0) {
    process.stderr.write(`not compared: ${assembler} is not installed\n`);
    return;
  }
  expect(() => execFileSync(process.execPath, [assembleScript, '--check', arch])).not.toThrow();
});
