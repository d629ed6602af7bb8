import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { createClock } from '../../../src/host/system/clock-ids.ts';
import { provisionGuest } from '../../../src/host/ssh/exec.ts';
import { createPrograms } from '../../../src/host/system/exec.ts';
import type { GuestProvisionRequest } from '../../../src/ports/guest.ts';
import { until } from '../../lab/until.ts';
import { releaseTest } from '../../setup/tiers.ts';
import { readScripts } from './guest-root.ts';
import { fixtureTarget, openScriptFixture, shippedScripts } from './script-fixture.ts';

let directory = '';

let program;

beforeEach(() => {
  ({ folder: directory, program } = openScriptFixture());
  mkdirSync(join(directory, 'tmp'));
  program('ssh', 'for last in "$@"; do :; done\nexec sh -c "$last"');
  program('sudo', 'shift\nAS_ROOT=yes exec env AS_ROOT=yes "$@"');
});

async function run(script: string, changes: Partial<GuestProvisionRequest> = {}) {
  const bounded = createPrograms();
  const env = {
    PATH: `${directory}/bin:${process.env['PATH'] ?? ''}`,
    HOME: directory,
    TMPDIR: join(directory, 'tmp'),
  };
  const programs = {
    ...bounded,
    relay: (request: Parameters<typeof bounded.relay>[0]) =>
      bounded.relay({ ...request, executable: join(directory, 'bin', 'ssh'), env }),
  };
  const output = { stdout: '', stderr: '' };
  const world = {
    programs,
    clock: createClock(),
    keysDirectory: directory,
    scriptsDirectory: shippedScripts,
    terminal: { stdin: false, stdout: false },
  };
  const ended = await provisionGuest(world, fixtureTarget, {
    script: new TextEncoder().encode(script),
    sudo: false,
    timeoutSeconds: 30,
    signal: new AbortController().signal,
    onOutput: ({ from, text }) => {
      output[from] += text;
      return Promise.resolve();
    },
    ...changes,
  });
  return { ended, ...output, left: readdirSync(join(directory, 'tmp')) };
}

/** A script that ignores termination signals, starts children that would outlive it, and writes its pid to a file. */
const stubborn = (pids: string) =>
  `#!/bin/sh\ntrap '' TERM INT HUP\nsleep 600 &\necho "$$ $!" >'${pids}.new'; mv '${pids}.new' '${pids}'\nsleep 600; sleep 600\n`;

const isAlive = (pid: number): boolean => {
  // A zombie counts as exited.
  const stat = spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' }).stdout.trim();
  return stat !== '' && !stat.startsWith('Z');
};
const pidsIn = (file: string): readonly number[] => readFileSync(file, 'utf8').trim().split(' ').map(Number);

describe('a script', () => {
  it.each([
    ['by its shebang interpreter', '#!/usr/bin/env python3\nprint(6 * 7)\n', 0, '42\n'],
    ['by the shell if it has no shebang', 'echo "$((6 * 7))"; exit 9', 9, '42\n'],
    ['with empty stdin', '#!/bin/sh\ncat; echo end', 0, 'end\n'],
    ['with its bytes intact', "#!/bin/sh\nprintf %s 'a\" $x ü'", 0, 'a" $x ü'],
  ])('is run %s, and leaves no file', async (_how, script, status, stdout) => {
    expect(await run(script)).toEqual({ ended: { ok: true, value: status }, stdout, stderr: '', left: [] });
  });

  it.each(['#!/usr/bin/perl7', '#! /usr/bin/perl7 -w'])('is not run where the guest has no %s', async (line) => {
    const stderr = "the script's interpreter /usr/bin/perl7 was not found in the guest\n";
    expect(await run(`${line}\nexit\n`)).toEqual({ ended: { ok: true, value: 127 }, stdout: '', stderr, left: [] });
  });

  it('creates files with the same permissions as an SSH session', async () => {
    const { stdout: own } = spawnSync('sh', ['-c', 'umask'], { encoding: 'utf8' });
    expect(await run('#!/bin/sh\numask')).toMatchObject({ stdout: own });
  });

  it('runs entirely as root with sudo', async () => {
    expect(await run('#!/bin/sh\necho "$AS_ROOT"', { sudo: true })).toMatchObject({ stdout: 'yes\n', left: [] });
  });

  it('is signaled on timeout until its session has no processes left', async () => {
    const pids = join(directory, 'pids');
    const { ended, left } = await run(stubborn(pids), { timeoutSeconds: 1 });
    expect({ ended, left }).toEqual({ ended: { ok: true, value: 124 }, left: [] });
    expect(pidsIn(pids).map(isAlive)).toEqual([false, false]);
  });

  releaseTest('is killed by the guest even if listing processes is slow', async () => {
    program('sed', 'sleep 0.4\nexec /bin/sed "$@"');
    const { ended } = await run(stubborn(join(directory, 'pids')), { timeoutSeconds: 1 });
    expect(ended).toEqual({ ok: true, value: 124 });
  });

  it('is killed with its other process groups, but separate sessions survive', async () => {
    const pids = join(directory, 'pids');
    const begin = 'exec >/dev/null 2>&1\ntimeout 600 sleep 600 &\none=$!\nsetsid sleep 600 &';
    const { ended } = await run(`#!/bin/sh\n${begin}\necho "$one $!" >'${pids}'\nwait\n`, { timeoutSeconds: 1 });
    expect(ended).toEqual({ ok: true, value: 124 });
    const [grouped = 0, daemon = 0] = pidsIn(pids);
    expect([grouped, daemon].map(isAlive)).toEqual([false, true]);
    process.kill(daemon, 'SIGKILL');
  });

  it('may leave background processes when it exits normally', async () => {
    const pids = join(directory, 'pids');
    const ran = await run(`#!/bin/sh\nsleep 600 >/dev/null 2>&1 &\necho "$!" >'${pids}'`);
    expect(ran.ended).toEqual({ ok: true, value: 0 });
    const [pid = 0] = pidsIn(pids);
    expect(isAlive(pid)).toBe(true);
    process.kill(pid, 'SIGKILL');
  });

  it('is killed in the guest when the command is aborted', async () => {
    const pids = join(directory, 'pids');
    const stop = new AbortController();
    const running = run(stubborn(pids), { signal: stop.signal });
    await until('the script to run', () => existsSync(pids));
    stop.abort();
    expect((await running).ended).toMatchObject({ failures: [{ reason: 'interrupted' }] });
    await until('its session to end', () => !pidsIn(pids).some(isAlive));
  });
});

describe('run-provision.sh', () => {
  const start = (script: string, bytes = script.length) => {
    const text = readScripts('run-provision');
    const env = { ...process.env, TMPDIR: join(directory, 'tmp') };
    const child = spawn('sh', ['-c', text, 'paddock', '60', String(bytes)], { env, stdio: ['pipe', 'pipe', 'pipe'] });
    child.stdin.on('error', () => undefined).write(script);
    const ended = new Promise<number | null>((resolve) => child.once('close', resolve));
    return { child, ended };
  };

  it('kills the script when the connection closes', async () => {
    const pids = join(directory, 'pids');
    const { child, ended } = start(stubborn(pids));
    await until('the script to run', () => existsSync(pids));
    child.stdin.end();
    expect(await ended).toBe(124);
    expect(pidsIn(pids).map(isAlive)).toEqual([false, false]);
    expect(readdirSync(join(directory, 'tmp'))).toEqual([]);
  });

  it('does not run a truncated script', async () => {
    const { child, ended } = start(`#!/bin/sh\ntouch '${directory}/ran'\n`, 1000);
    child.stdin.end();
    expect(await ended).toBe(1);
    expect(existsSync(join(directory, 'ran'))).toBe(false);
  });
});
