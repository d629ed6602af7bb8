import { expect, it, test } from 'vitest';
import {
  acceleratorProbes,
  machineProfiles,
  probeArgv,
  type ProbeExit,
  describeProbeFailure,
} from '../../../../src/backends/qemu/host/features.ts';
import { acceleratorOf } from '../../../../src/backends/qemu/process/process-table.ts';

const amd64 = {
  probe: acceleratorProbes.amd64,
  profile: machineProfiles.amd64,
  accelerator: 'kvm',
  machine: 'pc-q35-7.2',
  image: '/cache/a b,c/probe.bin',
} as const;

test('an amd64 probe uses the same machine and CPU arguments as a VM', () => {
  expect(probeArgv(amd64)).toEqual([
    '-nodefaults',
    '-no-user-config',
    '-display',
    'none',
    '-machine',
    'pc-q35-7.2,vmport=off',
    '-accel',
    'kvm',
    '-cpu',
    'host',
    '-m',
    'size=64M',
    '-bios',
    '/cache/a b,c/probe.bin',
    '-device',
    'isa-debug-exit,iobase=0xf4,iosize=0x04',
    '-no-reboot',
  ]);
});

test('an arm64 probe may reboot: a reset must not look like the power-off that means success', () => {
  const run = {
    ...amd64,
    probe: acceleratorProbes.arm64,
    profile: machineProfiles.arm64,
    machine: 'virt-7.2',
  } as const;
  expect(probeArgv(run)).not.toContain('-no-reboot');
  expect(run.probe.successStatus).toBe(0);
});

const ended: ProbeExit = { exitStatus: 85, signal: null, timedOut: false, stderr: '' };

test.each<[string, Partial<ProbeExit>, string | null]>([
  ['the status of the guest', {}, null],
  ['warnings do not matter then', { stderr: 'warning: x' }, null],
  [
    'killed at the timeout',
    { exitStatus: null, timedOut: true },
    '/dev/kvm opens, but a guest in protected mode never finished within 3 s',
  ],
  [
    'a reset after a triple fault',
    { exitStatus: 0 },
    '/dev/kvm opens, but QEMU exited with status 0 while running a test guest',
  ],
  ['QEMU says why', { exitStatus: 1, stderr: 'one\nfailed to initialize kvm' }, 'failed to initialize kvm'],
  [
    'an abort',
    { exitStatus: null, signal: 'SIGABRT' },
    '/dev/kvm opens, but QEMU exited with SIGABRT while running a test guest',
  ],
])('%s', (_, ending, problem) => {
  expect(describeProbeFailure({ ...ended, ...ending }, amd64, 3000)).toBe(problem);
});

test('the bytes of both probes lie inside their images', () => {
  for (const { at, hex, imageBytes } of Object.values(acceleratorProbes)) {
    expect(hex).toMatch(/^([0-9a-f]{2})+$/);
    expect(at + hex.length / 2).toBeLessThanOrEqual(imageBytes);
    expect(imageBytes % 65_536).toBe(0);
  }
});

it.each([
  [['qemu', '-accel', 'kvm', '-cpu', 'host'], 'kvm'],
  [['qemu', '-accel', 'tcg,thread=single'], 'tcg'],
  [['qemu', '-accel', 'xen'], null],
  [['kvm', '-accel'], null],
  [['kvm'], null],
] as const)('the accelerator for %j is %s', (argv, accelerator) => {
  expect(acceleratorOf(argv)).toBe(accelerator);
});
