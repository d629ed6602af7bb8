import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { fail, ok } from '../../../../src/core/errors/result.ts';
import { bsdtarSendArgv } from '../../../../src/core/guest/copy.ts';
import { createClock } from '../../../../src/host/system/clock-ids.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import type { AttachRequest, ProgramRequest } from '../../../../src/ports/host.ts';
import { useDarwinTools } from '../../../fakes/darwin-host.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { fixtureTarget as target } from '../../guest-scripts/script-fixture.ts';

function guest(exitStatus: number, stdout: 'terminal' | 'pipe', says = '') {
  const ran: ProgramRequest[] = [];
  const attached: AttachRequest[] = [];
  const port = createGuest({
    programs: {
      run: (request) => {
        if (request.arguments[0] !== '--version') ran.push(request);
        return Promise.resolve(ok({ exitStatus, stdout: says, stderr: 'scp: /x: No such file or directory\n' }));
      },
      relay: async ({ onOutput, finalInput }) => {
        await onOutput({ from: 'stdout', text: 'paddock: start\n/y/stage/f\0' });
        return ok((await finalInput) === 'commit\n' ? 0 : 1);
      },
      attach: (request) => {
        attached.push(request);
        return Promise.resolve(ok(exitStatus));
      },
    },
    processes: createProcesses(),
    clock: createClock(),
    keysDirectory: '/keys',
    scriptsDirectory: join(process.cwd(), 'qemu/guest'),
    terminal: { stdin: true, stdout: stdout === 'terminal' },
  });
  return { port, ran, attached };
}

const options = (progress: 'auto' | 'never') => ({
  direction: 'from_node' as const,
  sources: ['/x'],
  destination: join(temporaryDirectory('paddock-copy-'), 'y'),
  recursive: false,
  preserve: false,
  progress,
  signal: new AbortController().signal,
});

describe('copy', () => {
  it('runs scp in the key directory and quotes its errors', async () => {
    const { port, ran } = guest(1, 'pipe');
    expect(await port.copy(target, options('auto'))).toEqual({
      ok: false,
      failures: [
        { reason: 'copy_failed', node: 'node-1', exitStatus: 1, output: 'scp: /x: No such file or directory' },
      ],
    });
    expect(ran[0]).toMatchObject({ executable: 'scp', cwd: '/keys', packages: 'openssh-client' });
    expect(ran[0]?.arguments).toContain('-q');
  });

  it('sends directories with tar and files with scp into an existing directory', async () => {
    const { port, ran } = guest(0, 'pipe');
    const directory = temporaryDirectory('paddock-copy-');
    const file = join(directory, 'f');
    writeFileSync(file, '');
    const copy = {
      ...options('auto'),
      direction: 'to_node' as const,
      destination: '/y',
      sources: [directory, file],
      recursive: true,
    };
    expect(await port.copy(target, copy)).toEqual(ok(undefined));
    expect(ran.map(({ executable }) => executable)).toEqual(['sh', 'scp']);
    expect(ran[0]?.arguments.slice(3, 5)).toEqual(['-C', directory]);
    expect(ran[0]?.arguments[8]).toMatch(/^cd '\/keys' && .* 'ssh' /);
    expect(ran[0]?.arguments[8]).toContain(String.raw`'\\'47/y/'\\'47`);
    expect(ran[1]?.arguments.slice(-2)).toEqual([file, '127.0.0.1:/y/stage/f']);
    await port.copy(target, { ...copy, destination: '' });
    expect(ran[2]?.arguments[8]).toContain(String.raw`'\\'47.'\\'47`);
  });

  it.each([
    ['/dev/vda2 973348 963868 0 100% /', '/dev/vda2 29696 480 29216 2% /', '; no space is left on / in the guest'],
    [
      '/dev/vdb 973348 30060 933808 4% /data',
      '/dev/vdb 480 480 0 100% /data',
      '; no space is left on /data in the guest',
    ],
    ['/dev/vda2 973348 30060 933808 4% /', '/dev/vda2 0 0 0 - /', ''],
    ['df: /x: No such file or directory', 'df: /x: No such file or directory', ''],
  ])('checks free space in the guest after a failed upload: %s, %s', async (blocks, files, reported) => {
    const { port, ran } = guest(1, 'pipe', `Filesystem 1024-blocks Used\n${blocks}\nFilesystem Inodes\n${files}\n`);
    const copied = await port.copy(target, { ...options('auto'), direction: 'to_node', sources: ['/etc/passwd'] });
    const output = `scp: /x: No such file or directory${reported}`;
    expect(copied).toEqual(fail({ reason: 'copy_failed', node: 'node-1', exitStatus: 1, output }));
    expect(ran.map(({ executable }) => executable)).toEqual(['scp', 'ssh']);
  });

  it('shows progress on a terminal but not with JSON output', async () => {
    const person = guest(0, 'terminal');
    expect(await person.port.copy(target, options('auto'))).toEqual(ok(undefined));
    expect(person.attached[0]?.arguments).not.toContain('-q');
    expect(person.attached[0]?.statusAfterSignal).toBe(1);
    const script = guest(0, 'terminal');
    expect(await script.port.copy(target, options('never'))).toEqual(ok(undefined));
    expect([script.attached.length, script.ran.length]).toEqual([0, 1]);
  });
});

describe('the bsdtar pipeline', () => {
  useDarwinTools();

  it.each([
    ['both sides succeed', '.', 'cat', 0],
    ['tar fails', 'missing', 'cat', 2],
    ['the reader fails', '.', 'cat; exit 1', 2],
  ])('reports that %s', (_, name, reader, status) => {
    const source = join(temporaryDirectory("paddock $it's-"), name);
    const argv = bsdtarSendArgv({ source, stage: 'stage', headerBytes: 1 }, ['sh', '-c', reader]);
    expect(spawnSync('sh', argv, { input: '\n.\0' }).status).toBe(status);
  });
});
