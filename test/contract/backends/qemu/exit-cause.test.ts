import { expect, test } from 'vitest';
import type { VmExitKind } from '../../../../src/core/spec/vm.ts';
import {
  launchMarker,
  type ExitEvidence,
  readDiskStall,
  parseExitCause,
  parseLoadError,
} from '../../../../src/backends/qemu/monitor/replies.ts';

const request = (reason: number): string => `qemu_system_shutdown_request reason=${reason}\n`;

test.each<[VmExitKind, string | null, ExitEvidence['sockets']]>([
  ['by_guest', request(6), false],
  ['by_guest', `1234@1700000000.000001:${request(6)}`, false],
  ['by_monitor', request(2), false],
  ['by_signal', 'qemu-system-x86_64: terminating on signal 15 from pid 1 (systemd)\n', false],
  ['by_signal', request(4), false],
  ['killed', '', true],
  ['killed', 'qemu-system-x86_64: ../block.c:1: assertion failed\n', true],
  ['unexplained', '', false],
  ['unexplained', null, false],
])('%s: by %j with its sockets %s', (kind, output, hasSockets) => {
  const log = output === null ? null : `${request(2)}${launchMarker}\n${output}`;
  expect(parseExitCause({ log, hasSockets }).kind).toBe(kind);
});

test('ignores log output from an earlier launch', () => {
  const log = `${launchMarker}\n${request(6)}${launchMarker}\n`;
  expect(parseExitCause({ log, hasSockets: true })).toEqual({ kind: 'killed', output: null });
});

test.each([
  'virtio_loop: Exit',
  'stop_all_queues: Stopping queue 1 thread',
  'fv_queue_thread: kill event on queue 1 - quitting',
  '[2026-12-21T16:00:00Z INFO  virtiofsd] Client disconnected, shutting down',
])('does not attribute virtiofsd shutdown output to QEMU: %s', (last) => {
  const output = 'qemu-system-x86_64: ../block.c:1: assertion failed';
  const log = `${launchMarker}\n${output}\n${last}\n`;
  expect(parseExitCause({ log, hasSockets: true })).toEqual({ kind: 'killed', output });
});

test('parses a truncated log', () => {
  expect(parseExitCause({ log: request(6), hasSockets: false }).kind).toBe('by_guest');
});

test('identifies the disk that stalled a VM and whether it ran out of space', () => {
  const disk = (file: string, status?: string) => ({
    inserted: { file },
    ...(status === undefined ? {} : { 'io-status': status }),
  });
  expect(readDiskStall([disk('/root', 'ok'), disk('/data', 'nospace')])).toEqual({ file: '/data', noSpace: true });
  expect(readDiskStall([disk('/root', 'failed')])).toEqual({ file: '/root', noSpace: false });
  expect([readDiskStall([disk('/root', 'ok'), disk('/seed')]), readDiskStall('odd')]).toEqual([null, null]);
});

test.each([
  "qemu-system-x86_64: -mon chardev=probe,mode=control: warning: '-mon' is deprecated\n",
  'qemu-system-aarch64: warning: File lock requested but OFD locking syscall is unavailable, falling back to POSIX file locks\nDue to the implementation, locks can be lost unexpectedly.\n',
])('a warning is neither the last output of a killed VM nor the cause of a failed load: %j', (warning) => {
  const log = `${launchMarker}\n${warning}`;
  expect(parseExitCause({ log, hasSockets: true })).toEqual({ kind: 'killed', output: null });
  expect(parseLoadError(log)).toBeNull();
  expect(parseLoadError(`${log}qemu: Unknown ramblock\nqemu: load of migration failed\n`)).toBe(
    'qemu: Unknown ramblock',
  );
});

test.each([
  ['[ 9.1] reboot: Power down\r\n', 'by_guest'],
  ['[ 9.1] reboot: Power down\r\nSeaBIOS\r\n', 'unexplained'],
])('without a trace event, the console output %j means %s', (serialLog, kind) => {
  expect(parseExitCause({ log: launchMarker, serialLog, hasSockets: false }).kind).toBe(kind);
});
