import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { markRelaunch } from '../../../../src/backends/qemu/process/console-log.ts';
import { findHalt } from '../../../../src/backends/qemu/process/halt.ts';
import { launchMarker } from '../../../../src/backends/qemu/monitor/replies.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

/** The VM has no pid file, because macOS deletes it after three days. */
function vmWith({ serial = '', qemu = '' }) {
  const directory = temporaryDirectory('paddock-halt-');
  const write = (name, text) => {
    const file = join(directory, name);
    writeFileSync(file, text, { mode: 0o600 });
    return file;
  };
  return { logs: { serial: write('serial.log', serial), qemu: write('qemu.log', qemu) } };
}

const halted = 'meta login: [   31.120000] reboot: System halted\r\n';
const panicked = '[    8.357496] ---[ end Kernel panic - not syncing: Fatal exception ]---\r\n';
const panic = { cause: 'panic', detail: 'Fatal exception' };

test.each([
  ['a halt', { serial: halted }, { cause: 'guest', detail: null }],
  ['a panic', { serial: panicked }, panic],
  ['a panic of an older kernel', { serial: panicked.replace(' ]---', '') }, panic],
  ['a panic that reboots the guest', { serial: 'Rebooting in 10 seconds..\r\n' }, null],
  ['a halt that a user has displayed', { serial: `${halted}$ ` }, null],
])('the console shows %s', (_, files, expected) => {
  expect(findHalt(vmWith(files), 'running')).toEqual(expected);
});

test.each([halted, panicked])('%j does not outlast the next launch', (serial) => {
  const vm = vmWith({ serial });
  expect(markRelaunch(vm.logs.serial).ok).toBe(true);
  expect(findHalt(vm, 'running')).toBeNull();
});

test("a failure of KVM quotes QEMU's message from this launch", () => {
  const qemu = ['KVM: an earlier failure', launchMarker, 'KVM internal error. Suberror: 1', 'RAX=0', ''].join('\n');
  expect(findHalt(vmWith({ qemu }), 'internal-error')).toEqual({
    cause: 'accelerator',
    detail: 'KVM internal error. Suberror: 1',
  });
});
