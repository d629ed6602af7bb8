import { spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { closeSync, fstatSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { ProcessIdentity } from '../../../../src/core/state/process-identity.ts';
import { darwin } from '../../../../src/host/system/darwin.ts';
import { linux } from '../../../../src/host/system/linux.ts';
import {
  decodeProcessIdentity,
  encodeProcessIdentity,
  processIdentityPattern,
} from '../../../../src/host/system/process-identity.ts';
import { useDarwinTools } from '../../../fakes/darwin-host.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { until } from '../../../lab/until.ts';

useDarwinTools();

/** `spawn` can return before the kernel publishes the new program's arguments, so this waits for them or for an exit. */
async function start(command: string, args: readonly string[]): Promise<number> {
  const child = spawn(command, args, { stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  const { pid } = child;
  await until(`${command} to start`, () => {
    const seen = linux.createProcesses().inspect(pid);
    return seen.kind !== 'present' || seen.argv[0] === command;
  });
  return pid;
}

describe.each([
  ['Linux', linux],
  ['macOS', darwin],
])('the %s adapter', (_name, system) => {
  const createProcesses = () => system.createProcesses();

  function identityOf(pid: number): ProcessIdentity {
    const seen = createProcesses().inspect(pid);
    if (seen.kind !== 'present') throw new Error(`process ${pid} is ${seen.kind}`);
    return seen.identity;
  }

  describe('inspect', () => {
    it('reports a running process with its arguments', async () => {
      const pid = await start('/bin/sleep', ['1000']);
      const seen = createProcesses().inspect(pid);
      expect(seen).toMatchObject({
        kind: 'present',
        argv: ['/bin/sleep', '1000'],
        identity: { pid, executable: expect.stringContaining('/') as string },
      });
    });

    it('detects an exited process', async () => {
      const pid = await start('true', []);
      await expect.poll(() => createProcesses().inspect(pid).kind).toMatch(/absent|zombie/);
    });

    it('detects an unreaped zombie', async () => {
      // The shell is stopped before it can reap its child.
      const seconds = `1000.${process.pid}`;
      const pid = await start('sh', ['-c', `sleep "${seconds}" & kill -STOP $$; wait`]);
      const processes = createProcesses();
      await expect.poll(() => processes.findByArguments(['sleep', seconds])).toHaveLength(1);
      const [{ identity }] = processes.findByArguments(['sleep', seconds]);
      expect(identity.pid).not.toBe(pid);
      await expect.poll(() => readFileSync(`/proc/${pid}/stat`, 'utf8')).toContain(') T ');
      process.kill(identity.pid);
      await expect.poll(() => processes.inspect(identity.pid)).toEqual({ kind: 'zombie' });
      expect(processes.checkLiveness(identity)).toBe('gone');
    });
  });

  describe('process liveness', () => {
    it('reports this process as alive', () => {
      const processes = createProcesses();
      expect(processes.checkLiveness(processes.self())).toBe('alive');
      expect(processes.self()).toMatchObject({ pid: process.pid, argvSha256: null });
    });

    it('reports a suspended process as alive', async () => {
      const pid = await start('sleep', ['1000']);
      process.kill(pid, 'SIGSTOP');
      expect(createProcesses().checkLiveness(identityOf(pid))).toBe('alive');
    });

    it('reports a process as gone if its pid was reused', () => {
      const processes = createProcesses();
      expect(processes.checkLiveness({ ...processes.self(), startTime: '1' })).toBe('gone');
    });

    it.each([
      ['another pid namespace', { pidNamespace: 'pid:[1]' }],
      ['an unknown pid namespace', { pidNamespace: null }],
      ['an unknown boot', { bootId: null }],
      ['an unknown start time', { startTime: null }],
    ])('is unknown with %s', (_, unknown) => {
      const processes = createProcesses();
      expect(processes.checkLiveness({ ...processes.self(), ...unknown })).toBe('unverifiable');
    });

    it('recognizes an identity from a file name, in another time zone', () => {
      const name = encodeProcessIdentity(createProcesses().self());
      const fields = new RegExp(`^${processIdentityPattern}$`).exec(name)?.slice(1) ?? [];
      vi.stubEnv('TZ', 'JST-9');
      expect(createProcesses().checkLiveness(decodeProcessIdentity(fields))).toBe('alive');
    });
  });

  describe('findPortHolder', () => {
    it('matches the address, port and protocol', async () => {
      const server = createServer();
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
      onTestFinished(() => void server.close());
      const { port } = server.address() as AddressInfo;
      const processes = createProcesses();
      for (const address of ['127.0.0.1', '0.0.0.0'])
        expect(processes.findPortHolder(address, port, 'tcp')?.pid).toBe(process.pid);
      expect(processes.findPortHolder('127.0.0.2', port, 'tcp')).toBeNull();
      expect(processes.findPortHolder('127.0.0.1', port, 'udp')).toBeNull();
    });

    it('finds the holder of a UDP port', async () => {
      const socket = createSocket('udp4');
      await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve));
      onTestFinished(() => void socket.close());
      expect(createProcesses().findPortHolder('127.0.0.1', socket.address().port, 'udp')?.pid).toBe(process.pid);
    });
  });

  describe('findByArguments', () => {
    it('matches consecutive arguments in order', async () => {
      // This shell must not fork, because a child would briefly have the same arguments.
      const pid = await start('sh', ['-c', 'kill -STOP $$', 'name', '-uuid', 'aaaa-test']);
      const processes = createProcesses();
      expect(processes.findByArguments(['-uuid', 'aaaa-test']).map((each) => each.identity.pid)).toEqual([pid]);
      expect(processes.findByArguments(['aaaa-test', '-uuid'])).toEqual([]);
      expect(processes.findByArguments(['name', 'aaaa-test'])).toEqual([]);
    });
  });

  it('keeps JSON arguments and searched arguments intact', async () => {
    const path = join(temporaryDirectory('paddock-system-'), 'été  "a} b\\c');
    const json = JSON.stringify({ file: { filename: path }, padding: 'x'.repeat(5000) });
    const pid = await start('sh', ['-c', 'kill -STOP $$', json, path]);
    const found = createProcesses().findByArguments([path]);
    expect(found.map(({ argv }) => argv.slice(-2))).toEqual([[json, path]]);
    expect(found[0]?.identity).toEqual(identityOf(pid));
    expect(createProcesses().findByArguments([path.slice(0, -1)])).toEqual([]);
  });

  it('follows an open file through a rename and a replacement', () => {
    const directory = temporaryDirectory('paddock-system-');
    const fd = openSync(join(directory, 'first'), 'w');
    onTestFinished(() => {
      closeSync(fd);
    });
    const { dev, ino } = fstatSync(fd, { bigint: true });
    const path = join(directory, 'été a\nb');
    renameSync(join(directory, 'first'), path);
    expect(createProcesses().openFiles(process.pid)).toContainEqual(expect.objectContaining({ path, dev, ino }));
    rmSync(path);
    writeFileSync(path, '');
    expect(createProcesses().openFiles(process.pid)).toContainEqual(
      expect.objectContaining({ path: `${path} (deleted)`, dev, ino }),
    );
    expect(createProcesses().openFiles(999_999_999)).toBeNull();
  });

  it('does not take a reader for the holder of a lock', () => {
    const fd = openSync(import.meta.filename, 'r');
    onTestFinished(() => {
      closeSync(fd);
    });
    expect(createProcesses().readFileLocks()(import.meta.filename)).not.toBe('held');
  });

  it('reports available memory in bytes', () => {
    expect(system.availableMemoryBytes()).toBeGreaterThan(totalmem() / 1000);
    expect(system.availableMemoryBytes()).toBeLessThan(totalmem());
  });
});
