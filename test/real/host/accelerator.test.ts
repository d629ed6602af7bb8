import { accessSync, constants, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  acceleratorProbes,
  machineProfiles,
  probeArgv,
  describeProbeFailure,
} from '../../../src/backends/qemu/host/features.ts';
import { findTool, runAcceleratorProbe } from '../../../src/backends/qemu/host/capabilities.ts';
import { createBackendFixture, must } from '../../contract/backends/hypervisor/fixture.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { needs } from '../../setup/needs.ts';

const folder = temporaryDirectory('probe-');

function imageOf(arch: 'amd64' | 'arm64'): string {
  const { at, hex, imageBytes } = acceleratorProbes[arch];
  const image = Buffer.alloc(imageBytes);
  image.write(hex, at, 'hex');
  const file = join(folder, `${arch}.bin`);
  writeFileSync(file, image);
  return file;
}

/** An inadequate probe that stays in real mode: `mov $0x2a,%al; out %al,$0xf4` at the reset vector. */
function realModeImage(): string {
  const image = Buffer.alloc(65_536);
  image.write('b02ae6f4f4ebfd', 65_536 - 16, 'hex');
  const file = join(folder, 'real-mode.bin');
  writeFileSync(file, image);
  return file;
}

const amd64 = { probe: acceleratorProbes.amd64, profile: machineProfiles.amd64, machine: 'q35' };

function kvmOpens(): boolean {
  try {
    accessSync('/dev/kvm', constants.R_OK | constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

withRealQemu(() => {
  test('the amd64 probe reaches long mode under TCG', async () => {
    const run = { ...amd64, accelerator: 'tcg', image: imageOf('amd64') } as const;
    const ending = await runAcceleratorProbe('qemu-system-x86_64', probeArgv(run), 30_000);
    expect(ending.exitStatus).toBe(85);
    expect(describeProbeFailure(ending, run, 30_000)).toBeNull();
  });

  const where = { searchPath: process.env['PATH'] ?? '', platform: 'linux', arch: 'amd64' } as const;
  test(
    'the arm64 probe passes under TCG',
    needs('QEMU for arm64', findTool('qemu-system-aarch64', where).ok),
    async () => {
      const run = {
        probe: acceleratorProbes.arm64,
        profile: machineProfiles.arm64,
        machine: 'virt',
        accelerator: 'tcg',
        image: imageOf('arm64'),
      } as const;
      const ending = await runAcceleratorProbe('qemu-system-aarch64', probeArgv(run), 30_000);
      expect(describeProbeFailure(ending, run, 30_000)).toBeNull();
    },
  );

  test('the KVM probe uses long mode', { tags: ['optional'], ...needs('access to /dev/kvm', kvmOpens()) }, async () => {
    const bench = createBackendFixture();
    const features = must(await bench.hypervisor.features('amd64'));
    const auto = must(await bench.hypervisor.probeAccelerator({ arch: 'amd64', requested: 'auto', features }));
    const asked = await bench.hypervisor.probeAccelerator({ arch: 'amd64', requested: 'kvm', features });
    expect(asked.ok).toBe(auto.accelerator === 'kvm');
    const cached = await bench.hypervisor.cachedAccelerator('amd64');
    expect(cached).toEqual({ accelerator: auto.accelerator, reason: auto.reason });
    const argv = probeArgv({ ...amd64, accelerator: 'kvm', image: realModeImage() });
    const wrong = await runAcceleratorProbe('qemu-system-x86_64', argv, 3_000);
    // A real-mode probe would accept a KVM that is broken only in protected mode.
    process.stderr.write(`long mode: ${auto.accelerator}; real mode alone: status ${wrong.exitStatus}\n`);
    if (auto.reason.includes('protected mode never finished')) expect(wrong.exitStatus).toBe(85);
    bench.cleanUp();
  });
});
