import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  acceleratorProbes,
  machineProfiles,
  probeArgv,
  describeProbeFailure,
} from '../../../src/backends/qemu/host/features.ts';
import { findTool, runAcceleratorProbe } from '../../../src/backends/qemu/host/capabilities.ts';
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

const version = '7.2.0';
const amd64 = { probe: acceleratorProbes.amd64, profile: machineProfiles.amd64, machine: 'q35', version };

withRealQemu(() => {
  test('the amd64 probe reaches long mode under TCG', async () => {
    const run = { ...amd64, accelerator: 'tcg', image: imageOf('amd64') } as const;
    const ending = await runAcceleratorProbe('qemu-system-x86_64', probeArgv(run), 30_000);
    expect(ending.exitStatus).toBe(85);
    expect(describeProbeFailure(ending, run, 30_000)).toBeNull();
  });

  // A KVM that runs only real-mode code must not pass.
  test('the amd64 probe fails on a CPU without long mode', async () => {
    const run = { ...amd64, accelerator: 'tcg', image: imageOf('amd64') } as const;
    const argv = [...probeArgv(run), '-cpu', 'qemu32', '-no-reboot'];
    expect(await runAcceleratorProbe('qemu-system-x86_64', argv, 30_000)).toMatchObject({ exitStatus: 0 });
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
        version,
        accelerator: 'tcg',
        image: imageOf('arm64'),
      } as const;
      const ending = await runAcceleratorProbe('qemu-system-aarch64', probeArgv(run), 30_000);
      expect(describeProbeFailure(ending, run, 30_000)).toBeNull();
    },
  );
});
