import { utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { closeHaltedLog, findHalt, showsEmergencyMode } from '../../../../src/backends/qemu/process/halt.ts';
import { launchMarker } from '../../../../src/backends/qemu/monitor/replies.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const launchedAt = 1_000;

function vmWith({ serial = '', qemu = '', loggedAt = launchedAt + 9 }) {
  const directory = temporaryDirectory('paddock-halt-');
  const write = (name, text, at) => {
    const file = join(directory, name);
    writeFileSync(file, text, { mode: 0o600 });
    utimesSync(file, at, at);
    return file;
  };
  const logs = { serial: write('serial.log', serial, loggedAt), qemu: write('qemu.log', qemu, loggedAt) };
  return { logs, sockets: { lock: write('pid', '1', launchedAt) } };
}

const halted = 'meta login: [   31.120000] reboot: System halted\r\n';
const panicked = '[    8.357496] ---[ end Kernel panic - not syncing: Fatal exception ]---\r\n';
const panic = { cause: 'panic', detail: 'Fatal exception' };

test.each([
  ['a halt', { serial: halted }, { cause: 'guest', detail: null }],
  ['a panic', { serial: panicked }, panic],
  ['a panic of an older kernel', { serial: panicked.replace(' ]---', '') }, panic],
  ['a panic that reboots the guest', { serial: 'Rebooting in 10 seconds..\r\n' }, null],
  ['a panic of an earlier boot', { serial: panicked, loggedAt: launchedAt - 60 }, null],
  ['a halt that a user has displayed', { serial: `${halted}$ ` }, null],
])('the console shows %s', (_, files, expected) => {
  expect(findHalt(vmWith(files), 'running')).toEqual(expected);
});

test('a halt does not outlast the next launch, even if the log is touched later', () => {
  const vm = vmWith({ serial: halted });
  expect(closeHaltedLog(vm.logs.serial).ok).toBe(true);
  expect(findHalt(vm, 'running')).toBeNull();
});

const emergency = 'You are in emergency mode. After logging in, type "journalctl -xb" to view\r\nsystem logs\r\n';

test.each([
  ['is the last output', `meta login: ${halted}${emergency}`, true],
  ['is followed by the output of cloud-init', `${emergency}${'cloud-init[522]: ci-info: +---+\r\n'.repeat(99)}`, true],
  ['is followed by a login prompt', `${emergency}meta login: `, false],
  ['is followed by a reboot', `${emergency}[  901.200000] reboot: Restarting system\r\n`, false],
  ['never began', 'Booting from Hard Disk...\r\n', false],
])('an emergency mode that %s', (_, serial, expected) => {
  expect(showsEmergencyMode(vmWith({ serial }).logs.serial)).toBe(expected);
});

test('an emergency mode is no halt, and does not outlast the next launch', () => {
  const vm = vmWith({ serial: emergency });
  expect(findHalt(vm, 'running')).toBeNull();
  expect(closeHaltedLog(vm.logs.serial).ok).toBe(true);
  expect(showsEmergencyMode(vm.logs.serial)).toBe(false);
});

test("a failure of KVM quotes QEMU's message from this launch", () => {
  const qemu = ['KVM: an earlier failure', launchMarker, 'KVM internal error. Suberror: 1', 'RAX=0', ''].join('\n');
  expect(findHalt(vmWith({ qemu }), 'internal-error')).toEqual({
    cause: 'accelerator',
    detail: 'KVM internal error. Suberror: 1',
  });
});
