/** @module-tag root */
import { spawnSync } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { privateNetdev } from '../../../src/backends/qemu/process/args.ts';
import { openLab } from '../../lab/open-lab.ts';

test.each([
  ['the host QEMU', {}],
  ['QEMU 10', { qemu10: true }],
  ['QEMU 11.1', { qemu11: true }],
])('%s opens a tap device without a script or a warning', { timeout: 20 * 60_000 }, (_name, host) => {
  const lab = openLab({ manifest: '', isolateNetwork: true, ...host });
  onTestFinished(() => lab.close());
  const qemu = ['qemu-system-x86_64', '-M', 'none', '-nodefaults', '-display', 'none', '-qmp', 'stdio'];
  const open = (netdev: object) =>
    spawnSync('env', [...lab.enterNetwork, ...lab.enterHost, ...qemu, '-netdev', JSON.stringify(netdev)], {
      input: '{"execute":"qmp_capabilities"}\n{"execute":"quit"}\n',
      encoding: 'utf8',
      timeout: 60_000,
    });
  const netdev = privateNetdev({ transport: 'bridge', tap: 'tap0' });
  const { status, stderr } = open(netdev);
  expect([status, stderr.replace(/^.*has no peer\n/mu, '')]).toEqual([0, '']);
  // QEMU does report a script that it cannot run.
  expect(open({ ...netdev, script: '/missing' }).stderr).toContain('/missing');
});
