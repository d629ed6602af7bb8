import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createProcesses, digestCpuFeatures } from '../../../../src/host/system/linux.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';

/** Creates a fake /proc. It uses the pid of this process so that the kernel also finds the pid. */
function fakeProc(stat: string | null, cmdline = 'node\0'): ReturnType<typeof createProcesses> {
  const root = temporaryDirectory('paddock-proc-');
  const directory = join(root, String(process.pid));
  mkdirSync(directory);
  mkdirSync(join(root, 'sys/kernel/random'), { recursive: true });
  mkdirSync(join(root, 'self/ns'), { recursive: true });
  writeFileSync(join(root, 'sys/kernel/random/boot_id'), 'boot\n');
  writeFileSync(join(root, 'machine-id'), 'machine\n');
  symlinkSync('pid:[7]', join(root, 'self/ns/pid'));
  symlinkSync('/usr/bin/node (deleted)', join(directory, 'exe'));
  if (stat !== null) writeFileSync(join(directory, 'stat'), stat);
  writeFileSync(join(directory, 'cmdline'), cmdline);
  return createProcesses({ proc: root, machineIds: [join(root, 'none'), join(root, 'machine-id')] });
}

const after = `1 1 1 0 -1 4194304 1 0 0 0 0 0 0 0 20 0 1 0 113812 3133440 408`;

describe('inspect', () => {
  it.each([
    ['spaces', `1 (a b) S ${after}`],
    ['parentheses', `1 (a) Z (b)) S ${after}`],
    ['a line end', `1 (a\n) S 99 9) S ${after}`],
  ])('handles %s in a process name', (_, stat) => {
    expect(fakeProc(stat).inspect(process.pid)).toMatchObject({
      kind: 'present',
      identity: {
        startTime: '113812',
        machineId: 'machine',
        bootId: 'boot',
        pidNamespace: 'pid:[7]',
        executable: '/usr/bin/node',
      },
    });
  });

  it('reads a zombie from its state alone', () => {
    expect(fakeProc(`1 (S) Z ${after}`).inspect(process.pid)).toEqual({ kind: 'zombie' });
  });

  it('reports a zombie with other threads as still exiting', () => {
    const stat = `1 (S) Z ${after.replace(' 20 0 1 ', ' 20 0 2 ')}`;
    expect(fakeProc(stat).inspect(process.pid)).toEqual({ kind: 'zombie', isExiting: true });
  });

  it('distinguishes a hidden process from an absent process', () => {
    expect(fakeProc(null).inspect(process.pid)).toMatchObject({ kind: 'unreadable' });
    expect(fakeProc('garbage').inspect(process.pid)).toMatchObject({ kind: 'unreadable' });
  });

  it('preserves non-ASCII arguments', () => {
    expect(fakeProc(`1 (q) S ${after}`, 'qemu\0/été/a b,c\0\0').inspect(process.pid)).toMatchObject({
      argv: ['qemu', '/été/a b,c', ''],
    });
  });
});

describe('process liveness', () => {
  it('reports a process as gone after a reboot only on the same machine', () => {
    const machineId = `${temporaryHome('machine')}-id`;
    writeFileSync(machineId, '0123456789abcdef\n');
    const processes = createProcesses({ proc: '/proc', machineIds: [machineId] });
    const before = { ...processes.self(), bootId: 'another' };
    expect(processes.checkLiveness(before)).toBe('gone');
    expect(processes.checkLiveness({ ...before, machineId: 'another' })).toBe('unverifiable');
    expect(processes.checkLiveness({ ...before, machineId: null })).toBe('unverifiable');
  });

  it('is unknown without /proc', () => {
    const processes = createProcesses({ proc: '/nonexistent', machineIds: ['/nonexistent'] });
    expect(processes.self()).toMatchObject({ machineId: null, bootId: null, pidNamespace: null, startTime: null });
    expect(processes.checkLiveness({ ...createProcesses().self(), pid: 999_999_999 })).toBe('unverifiable');
    expect(processes.findByArguments(['node'])).toEqual([]);
    expect(processes.findPortHolder('127.0.0.1', 22, 'tcp')).toBeNull();
  });
});

describe('the digest of the CPU features', () => {
  it.each(['flags', 'Features'])('depends only on the %s line', (key) => {
    const digest = (features, speed) => digestCpuFeatures(`BogoMIPS\t: ${speed}\n${key}\t\t: ${features}\n`);
    expect(digest('fp aes', 50)).toBe(digest('fp aes', 51));
    expect(digest('fp aes', 50)).not.toBe(digest('fp', 50));
  });

  it('is null without that line', () => {
    expect(digestCpuFeatures('')).toBeNull();
  });
});
