import { once } from 'node:events';
import { lstatSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { fail, failure, ok, type Result } from '../../../../src/core/errors/result.ts';
import type { NodeName, Uuid } from '../../../../src/core/base/primitives.ts';
import { createClock } from '../../../../src/host/system/clock-ids.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import { createManualClock } from '../../../fakes/manual-clock.ts';
import type { AttachRequest, ProgramOutput, ProgramRequest, Programs } from '../../../../src/ports/host.ts';
import { system } from '../../../../src/host/system/platform.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { shippedScripts } from '../../guest-scripts/script-fixture.ts';

const uuid = '0b9c1c7e-1111-4222-8333-444455556666' as Uuid;
const signal = new AbortController().signal;

let directory = '';
let server: Server;
let port = 0;

beforeEach(async () => {
  directory = temporaryDirectory('paddock-guest-');
  server = createServer((socket) => socket.on('error', () => undefined).end('SSH-2.0-fake\r\n'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  port = server.address().port;
});
afterEach(() => {
  server.close();
});

/** A fake ssh with one reply per attempt. The last reply repeats. */
function fakeSsh(...answers: readonly Result<ProgramOutput>[]) {
  const asked: ProgramRequest[] = [];
  const attached: AttachRequest[] = [];
  const programs: Programs = {
    run(request) {
      asked.push(request);
      const answer = answers[Math.min(asked.length, answers.length) - 1];
      return answer === undefined ? Promise.reject(new Error('not expected')) : Promise.resolve(answer);
    },
    relay: () => Promise.resolve(ok(0)),
    attach(request) {
      attached.push(request);
      return Promise.resolve(ok(7));
    },
  };
  return { programs, asked, attached };
}

const output = (exitStatus: number, stdout: string, stderr = ''): Result<ProgramOutput> =>
  ok({ exitStatus, stdout, stderr });

function createTestGuest(programs: Programs, terminal = { stdin: false, stdout: false }, clock = createClock()) {
  return createGuest({ programs, clock, keysDirectory: directory, scriptsDirectory: directory, terminal });
}

const target = () => ({ name: 'node-1' as NodeName, uuid, user: 'dba', port });

const awaitReady = (programs: Programs, options = {}, clock = createClock()) =>
  createTestGuest(programs, undefined, clock).awaitReady(target(), { timeoutMs: 600_000, signal, ...options });
const closed = output(255, '', 'Connection closed by 127.0.0.1 port 2222');
const reset = output(255, '', 'Connection reset by 127.0.0.1 port 2222');
const refusal = 'dba@127.0.0.1: Permission denied (publickey).';
const denied = output(255, '', refusal);

describe('awaitReady', () => {
  it('retries transient errors until it reads the instance ID', async () => {
    const { programs, asked } = fakeSsh(closed, denied, output(1, '', 'cat: no such file'), output(0, `${uuid}\n`));
    expect(await awaitReady(programs, { timeoutMs: 20_000 })).toEqual(
      ok({
        info: {
          instanceId: uuid,
          marker: null,
          mounts: {},
          files: null,
          clockAheadSeconds: 0,
        },
        scriptResult: null,
      }),
    );
    expect(asked).toHaveLength(4);
  });

  it.each([
    ['a changed host key', output(255, '', 'Host key verification failed.')],
    ['another instance id', output(0, '1b9c1c7e-1111-4222-8333-444455556666\n')],
  ])('immediately treats %s as a different guest', async (_what, answer) => {
    const { programs, asked } = fakeSsh(answer);
    const ready = await awaitReady(programs, { timeoutMs: 20_000 });
    expect(ready).toMatchObject({ ok: false, failures: [{ reason: 'guest_identity', node: 'node-1' }] });
    expect(asked).toHaveLength(1);
  });

  it('does not probe a guest again while its logins find no server', async () => {
    const { programs } = fakeSsh(...Array(40).fill(reset), output(0, `${uuid}\n`));
    let probes = 0;
    server.on('connection', () => {
      probes += 1;
    });
    const real = createClock();
    // Only the wait between probes takes real time.
    const clock: typeof real = { ...real, sleep: (ms, abort) => real.sleep(ms >= 1000 ? 60_000 : 0, abort) };
    const guest = createTestGuest(programs, undefined, clock);
    expect((await guest.awaitReady(target(), { timeoutMs: 600_000, signal })).ok).toBe(true);
    expect(probes).toBe(1);
  });

  it.each([0, 1])('probes a guest that should be up only after a failed login: %i', async (failedLogins) => {
    const { programs } = fakeSsh(...Array(failedLogins).fill(reset), output(0, `${uuid}\n`));
    let isProbed = false;
    server.on('connection', () => (isProbed = true));
    const ready = await awaitReady(programs, { runsFromMemory: true });
    expect([ready.ok, isProbed]).toEqual([true, failedLogins > 0]);
  });

  it('reports the last error on timeout', async () => {
    const { programs } = fakeSsh(denied);
    const ready = await awaitReady(programs, { timeoutMs: 800 });
    expect(ready).toMatchObject({
      ok: false,
      failures: [{ reason: 'guest_not_ready', lastError: refusal }],
    });
  });

  releaseTest('names a refused key although the deadline cuts the last login short', async () => {
    const cutOff = fail(failure('command_failed', { command: { timedOut: true } }));
    const { programs } = fakeSsh(denied, cutOff);
    const ready = await awaitReady(programs, { timeoutMs: 5000 });
    expect(ready).toMatchObject({ failures: [{ lockout: { cause: 'login_key' } }] });
  });

  it.each([
    ['always refused', [closed, denied], 130_000],
    ['refused between dropped connections', Array(100).fill([denied, closed]).flat(), 140_000],
  ])('gives up well before the timeout if the login key is %s', async (_, answers, limitMs) => {
    const clock = createManualClock();
    const ready = await awaitReady(fakeSsh(...answers).programs, {}, clock);
    expect(ready).toMatchObject({ failures: [{ reason: 'guest_not_ready', lastError: refusal }] });
    expect(clock.monotonicMs()).toBeLessThan(limitMs);
  });

  it.each([
    [0, 100],
    [15_000, 250],
    [90_000, 400],
  ])('after waiting %i ms, retries a login in %i ms', async (elapsedMs, delayMs) => {
    const { programs } = fakeSsh(closed, output(0, `${uuid}\n`));
    const real = createClock();
    const delays = [];
    let nowMs = 0;
    const sleep = (ms, abort) => {
      delays.push(ms);
      return real.sleep(ms, abort);
    };
    const run = (request) => {
      nowMs = elapsedMs;
      return programs.run(request);
    };
    const guest = createTestGuest({ ...programs, run }, undefined, { ...real, sleep, monotonicMs: () => nowMs });
    expect((await guest.awaitReady(target(), { timeoutMs: 600_000, signal })).ok).toBe(true);
    expect(delays.at(-1)).toBe(delayMs);
  });

  it('retries a refused login too slowly to be blocked by sshd', async () => {
    const { programs, asked } = fakeSsh(denied);
    const clock = createManualClock();
    await awaitReady(programs, { timeoutMs: 60_000 }, clock);
    expect(asked.length).toBeGreaterThan(5);
    expect(asked.length * 6000 - clock.monotonicMs()).toBeLessThan(15_000);
  });

  releaseTest('reports that QEMU is gone when nothing listens', async () => {
    server.close();
    const { programs } = fakeSsh();
    const ready = await awaitReady(programs, { timeoutMs: 60_000 });
    expect(ready).toMatchObject({
      ok: false,
      failures: [{ reason: 'guest_not_ready', lastError: 'nothing is listening on its ssh port, so QEMU has exited' }],
    });
  });

  it('reports a missing ssh', async () => {
    const missing = fail(failure('tool_missing', { tool: 'ssh', packages: 'openssh-client' }));
    const { programs } = fakeSsh(missing);
    expect(await awaitReady(programs, { timeoutMs: 5000 })).toEqual(missing);
  });

  it('reports an interruption when aborted', async () => {
    const { programs } = fakeSsh();
    const ready = await awaitReady(programs, { timeoutMs: 5000, signal: AbortSignal.abort() });
    expect(ready).toMatchObject({ ok: false, failures: [{ reason: 'interrupted' }] });
  });
});

describe('run', () => {
  beforeEach(() => {
    const spy = vi.spyOn(system, 'isInForeground').mockReturnValue(true);
    return () => spy.mockRestore();
  });

  it.each([
    { command: ['true'], terminal: { stdin: true, stdout: true }, wish: 'auto', flag: '-tt' },
    { command: ['true'], terminal: { stdin: true, stdout: false }, wish: 'auto', flag: '-T' },
    { command: [], terminal: { stdin: true, stdout: false }, wish: 'auto', flag: '-t' },
    { command: ['true'], terminal: { stdin: true, stdout: true }, wish: 'never', flag: '-T' },
    { command: [], terminal: { stdin: false, stdout: true }, wish: 'auto', flag: '-T' },
  ] as const)('$command with $terminal and $wish asks for $flag', async ({ command, terminal, wish, flag }) => {
    const { programs, attached } = fakeSsh();
    expect(
      await createGuest({ programs, keysDirectory: directory, scriptsDirectory: shippedScripts, terminal }).run(
        target(),
        command,
        { terminal: wish, signal },
      ),
    ).toEqual(ok(7));
    expect(attached[0]?.arguments.filter((word) => /^-[tT]+$/.test(word))).toEqual([flag]);
    // Only a shell is a part of the caller's own job, whose signals reach ssh.
    const signalling = command.length === 0 ? { statusAfterSignal: 255 } : { job: expect.any(Object) };
    expect(attached[0]).toMatchObject({ cwd: directory, ...signalling });
  });
});

describe('pinHostKeys', () => {
  const entries = [{ uuid, publicKey: 'ssh-ed25519 AAAA' }];

  it('writes exactly the given keys to a private file, idempotently', async () => {
    const guest = createTestGuest(fakeSsh().programs);
    const file = join(directory, 'known_hosts');
    expect(
      await guest.pinHostKeys([
        ...entries,
        { uuid: '2b9c1c7e-1111-4222-8333-444455556666' as Uuid, publicKey: 'ssh-ed25519 B' },
      ]),
    ).toEqual(ok(undefined));
    expect(await guest.pinHostKeys(entries)).toEqual(ok(undefined));
    const { ino } = statSync(file);
    expect(await guest.pinHostKeys(entries)).toEqual(ok(undefined));
    expect(statSync(file)).toMatchObject({ ino });
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(readFileSync(file, 'utf8')).toBe(`${uuid} ssh-ed25519 AAAA\n`);
  });

  it('keeps the entry of another guest while its key file exists', async () => {
    const guest = createTestGuest(fakeSsh().programs);
    const other = '2b9c1c7e-1111-4222-8333-444455556666' as Uuid;
    const lines = () => readFileSync(join(directory, 'known_hosts'), 'utf8');
    writeFileSync(join(directory, `host-${other}`), '');
    // When two nodes are created concurrently, the caller with the older key list may write last.
    await Promise.all([
      guest.pinHostKeys([...entries, { uuid: other, publicKey: 'ssh-ed25519 B' }]),
      guest.pinHostKeys(entries),
    ]);
    expect(lines()).toBe(`${uuid} ssh-ed25519 AAAA\n${other} ssh-ed25519 B\n`);
    rmSync(join(directory, `host-${other}`));
    await guest.pinHostKeys(entries);
    expect(lines()).toBe(`${uuid} ssh-ed25519 AAAA\n`);
  });

  it('leaves a link and its target alone', async () => {
    const elsewhere = join(directory, 'elsewhere');
    writeFileSync(elsewhere, 'mine');
    symlinkSync(elsewhere, join(directory, 'known_hosts'));
    const pinned = await createTestGuest(fakeSsh().programs).pinHostKeys(entries);
    expect(pinned).toMatchObject({ ok: false, failures: [{ reason: 'foreign_file' }] });
    expect(lstatSync(join(directory, 'known_hosts')).isSymbolicLink()).toBe(true);
    expect(readFileSync(elsewhere, 'utf8')).toBe('mine');
  });

  it('reports a directory in place of the file', async () => {
    mkdirSync(join(directory, 'known_hosts'));
    expect(await createTestGuest(fakeSsh().programs).pinHostKeys(entries)).toMatchObject({ ok: false });
  });
});

it.each([
  ['administratively prohibited: open failed', 1],
  ['connect failed: Connection refused', 0],
])('the proxy reports "%s" as %i refusals by the server', async (cause, count) => {
  const relay = async ({ arguments: args, onOutput }) => {
    expect(args.find((each) => each.startsWith('LogLevel'))).toBe('LogLevel=INFO');
    await onOutput({ from: 'stderr', text: `channel 2: open failed: ${cause}\r\n` });
    return ok(0);
  };
  let refusals = 0;
  await createTestGuest({ relay }).proxy(target(), { port: 1080, signal, onProhibited: () => (refusals += 1) });
  expect(refusals).toBe(count);
});
