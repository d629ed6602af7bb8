import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findTool } from '../../../../src/backends/qemu/host/capabilities.ts';
import { isSupportedVersion, parseFeatureReplies } from '../../../../src/backends/qemu/host/features.ts';
import { findFirmwares } from '../../../../src/backends/qemu/host/firmware.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

test.each([
  ['pc-q35-', 'q35', 'pc-q35-rhel9.6.0', 'pc-q35-rhel10.0.0'],
  ['virt-', 'virt', 'virt-rhel9.6.0', 'virt-rhel9.8.0'],
])('the alias selects the default of %s', (family, alias, name, other) => {
  const replies = {
    version: { qemu: { major: 9, minor: 1, micro: 0 } },
    machines: [{ name: other }, { name, alias }, { name: 'none' }],
    accelerators: [],
  };
  const transcript = Object.entries(replies).map(([id, value]) => JSON.stringify({ id, return: value }));
  expect(parseFeatureReplies(transcript.join('\n'), family).machines).toEqual([name, other]);
});

test('the minimum version is 7.2', () => {
  expect(['6.2.0', '7.1.9', '7.2.0', '10.0.0'].filter(isSupportedVersion)).toEqual(['7.2.0', '10.0.0']);
});

test('the first usable descriptor selects the firmware', () => {
  const data = temporaryDirectory('firmware-');
  mkdirSync(join(data, 'firmware'));
  const vars = join(data, 'vars');
  execFileSync('qemu-img', ['create', '-f', 'qcow2', vars, '528K']);
  const install = (name, { features = [], architecture = 'x86_64', filename = vars }) => {
    writeFileSync(join(data, name), '');
    const mapping = {
      executable: { filename: join(data, name), format: 'qcow2' },
      'nvram-template': { filename, format: 'qcow2' },
    };
    const targets = [{ architecture, machines: ['pc-q35-*'] }];
    writeFileSync(
      join(data, 'firmware', `${name}.json`),
      JSON.stringify({ 'interface-types': ['uefi'], mapping, targets, features }),
    );
  };
  writeFileSync(join(data, 'firmware', '00.json'), '{');
  install('01', { features: ['enrolled-keys'] });
  install('02', { features: ['requires-smm'] });
  install('03', { architecture: 'i386' });
  install('04', { filename: join(data, 'absent') });
  install('06', {});
  install('05', {});
  expect(findFirmwares('amd64', [data])[0]).toEqual({
    code: join(data, '05'),
    codeFormat: 'qcow2',
    varsTemplate: vars,
    varsBytes: 540_672,
  });
});

test('qemu-kvm is only the native emulator', () => {
  const bin = temporaryDirectory('bin-');
  for (const name of ['dnf', 'qemu-kvm']) writeFileSync(join(bin, name), '', { mode: 0o755 });
  const host = { searchPath: '', fallbackDirectories: [bin], platform: 'linux', arch: 'amd64' };
  expect(findTool('qemu-system-x86_64', host).value).toBe(join(bin, 'qemu-kvm'));
  expect(findTool('qemu-system-aarch64', host).failures).toMatchObject([
    { packages: 'qemu-system-aarch64-core', foreignArch: 'arm64' },
  ]);
});
