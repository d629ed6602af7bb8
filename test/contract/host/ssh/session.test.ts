import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import type { Result } from '../../../../src/core/errors/result.ts';
import { tryNewLogin } from '../../../../src/host/ssh/new-login.ts';
import { checkAndRunScript, waitForGuest } from '../../../../src/host/ssh/readiness.ts';
import type { GuestInfo, OnReadyScript, ReadyGuest } from '../../../../src/ports/guest.ts';
import { until } from '../../../lab/until.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { fixtureTarget, openScriptFixture, type ScriptFixture } from '../../guest-scripts/script-fixture.ts';
import { needs } from '../../../setup/needs.ts';

const linux = process.platform === 'linux' && spawnSync('flock', ['--version']).status === 0;

let bench: ScriptFixture;

beforeEach(() => {
  bench = openScriptFixture();
  isInstance(fixtureTarget.uuid);
});

function isInstance(id: string): void {
  spawnSync('mkdir', ['-p', join(bench.folder, 'var/cloud/data')]);
  writeFileSync(join(bench.folder, 'var/cloud/data/instance-id'), `${id}\n`);
}

interface VisitOptions {
  readonly input?: (seen: GuestInfo) => Promise<string | null>;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  readonly scriptTimeoutMs?: number;
}

function visit(script: string, options: VisitOptions = {}): Promise<Result<ReadyGuest>> {
  bench.script(script);
  const { timeoutMs = 120_000, signal = new AbortController().signal, scriptTimeoutMs = 120_000 } = options;
  const input = options.input ?? (() => Promise.resolve('input\n'));
  const work: OnReadyScript = { script: 'report', timeoutMs: scriptTimeoutMs, input };
  return checkAndRunScript(bench.world, fixtureTarget, { timeoutMs, signal, work });
}

/** Returns shell text that makes the timers of `timeoutMs` expire, and waits for that. No other event ends them. */
function expiryOf(timeoutMs: number): string {
  const [due, expired] = ['due', 'expired'].map((name) => join(bench.folder, name));
  const { sleep } = bench.world.clock;
  bench.world.clock.sleep = async (ms, signal) => {
    if (ms !== timeoutMs) return sleep(ms, signal);
    await until('the expiry', () => existsSync(due));
    writeFileSync(expired, '');
  };
  return `touch ${due}; until [ -e ${expired} ]; do sleep 0.05; done`;
}

describe('a guest session', needs('Linux and flock', linux), () => {
  it('inspects the guest and runs the resulting script in one login', async () => {
    bench.program('sudo', `echo x >>${bench.folder}/logins; shift; exec "$@"`);
    const visited = await visit('printf "<%s>" "$(cat)"; echo fault >&2; exit 3\n', {
      input: (seen) => Promise.resolve(`clock ${seen.clockAheadSeconds}`),
    });
    expect(visited).toMatchObject({
      ok: true,
      value: {
        info: { instanceId: fixtureTarget.uuid, marker: null, clockAheadSeconds: 0 },
        scriptResult: { ok: true, value: { exitStatus: 3, stdout: '<clock 0>', stderr: 'fault' } },
      },
    });
    expect(visited.ok ? visited.value.info.mounts : {}).toHaveProperty(['/']);
  });

  it('runs nothing and leaves no files if there is no work', async () => {
    const visited = await visit(`touch ${bench.folder}/ran\n`, { input: () => Promise.resolve(null) });
    expect(visited).toMatchObject({ ok: true, value: { scriptResult: null } });
    expect(readdirSync(bench.folder)).not.toContain('ran');
    expect(readdirSync(join(bench.folder, 'run'))).toEqual([]);
  });

  it('requests no work for a different guest', async () => {
    isInstance('1b9c1c7e-1111-4222-8333-444455556666');
    let asked = false;
    const input = () => {
      asked = true;
      return Promise.resolve('');
    };
    expect(await visit('exit 0\n', { input })).toMatchObject({ ok: false, failures: [{ reason: 'guest_identity' }] });
    expect(asked).toBe(false);
  });

  it.each([
    ['echo "dba@127.0.0.1: Permission denied (publickey)." >&2; exit 255', 'guest_not_ready', /Permission denied/u],
    ['echo "Host key verification failed." >&2; exit 255', 'guest_identity', /./u],
    ['exit 1', 'guest_not_ready', /no instance id yet/u],
    ['exit 0', 'guest_not_ready', /no instance id yet/u],
    ['sleep 600', 'guest_not_ready', /did not finish in time/u],
  ])('reports a failed login (%s) as a failed inspection', async (ssh, reason, phrase) => {
    bench.program('ssh', ssh);
    const visited = await visit('exit 0\n', ssh.startsWith('sleep') ? { timeoutMs: 100 } : {});
    expect(visited).toMatchObject({ ok: false, failures: [{ reason }] });
    expect(JSON.stringify(visited)).toMatch(phrase);
  });

  it.for([
    ['waits longer for a login that the server has accepted', 'touch "$socket"', true],
    ['gives up a login that the server has not accepted', ':', false],
  ])('%s', async ([, accept, ok]) => {
    bench.program(
      'ssh',
      `for word; do case $word in -O) exit ;; ControlPath=\\"*) eval "socket=\${word#*=}" ;; esac; done
${accept}; ${expiryOf(1)}; printf '%s\\n' ${fixtureTarget.uuid} 1 'paddock: seen'`,
    );
    const world = { ...bench.world, socketPrefix: () => join(bench.folder, 'vm') };
    const work: OnReadyScript = { script: 'report', timeoutMs: 1000, input: () => Promise.resolve(null) };
    const options = { timeoutMs: 1, graceMs: 120_000, signal: new AbortController().signal, work };
    expect(await checkAndRunScript(world, fixtureTarget, options)).toMatchObject({ ok });
  });

  it.each([
    [true, -7],
    [false, 0],
  ])('after a login of 10 s with runsFromMemory: %s, a time 7 s ago is off by %i s', async (runsFromMemory, offset) => {
    bench.program('ssh', `printf '%s\\n' ${fixtureTarget.uuid} 1003 'paddock: seen'`);
    const startSeconds = [1000];
    const clock = { ...bench.world.clock, now: () => new Date((startSeconds.pop() ?? 1010) * 1000).toISOString() };
    const work: OnReadyScript = { script: 'report', timeoutMs: 1000, input: () => Promise.resolve(null) };
    const options = { timeoutMs: 120_000, signal: new AbortController().signal, work, runsFromMemory };
    const ready = await checkAndRunScript({ ...bench.world, clock }, fixtureTarget, options);
    expect(ready).toMatchObject({ value: { info: { clockAheadSeconds: offset } } });
  });

  it('reaches a loaded guest that offers only the slow key exchange', async ({ onTestFinished }) => {
    const server = createServer((socket) => socket.on('error', () => undefined).end('SSH-2.0-fake\r\n'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const refuse = `case $* in *KexAlgorithms=-sntrup*) echo refused >>${bench.folder}/log; exit 255 ;; esac`;
    bench.program('ssh', `${refuse}; printf '%s\\n' ${fixtureTarget.uuid} 1 'paddock: seen'`);
    const target = { ...fixtureTarget, port: server.address().port };
    const work: OnReadyScript = { script: 'report', timeoutMs: 1000, input: () => Promise.resolve(null) };
    const options = { timeoutMs: 120_000, signal: new AbortController().signal, work, runsFromMemory: true };
    expect(await waitForGuest(bench.world, target, options)).toMatchObject({ ok: true });
    expect(await tryNewLogin(bench.world, target, options.signal)).toBe('accepted');
    expect(readFileSync(join(bench.folder, 'log'), 'utf8')).toBe('refused\nrefused\n');
  });

  it('keeps the inspection result if root access is denied', async () => {
    bench.program('sudo', 'echo "sudo: a password is required" >&2; exit 1');
    expect(await visit('exit 0\n')).toMatchObject({
      ok: true,
      value: {
        scriptResult: { failures: [{ reason: 'guest_script_refused', detail: 'sudo: a password is required' }] },
      },
    });
  });

  releaseTest('uses the script timeout even if the inspection timeout is shorter', async () => {
    expect(await visit('sleep 600\n', { timeoutMs: 120_000, scriptTimeoutMs: 1000 })).toMatchObject({
      ok: true,
      value: { scriptResult: { failures: [{ reason: 'guest_script_late' }] } },
    });
    expect(await visit(`${expiryOf(1)}; echo done\n`, { timeoutMs: 1 })).toMatchObject({
      ok: true,
      value: { scriptResult: { ok: true, value: { stdout: 'done\n' } } },
    });
  });

  it('reports an unknown script outcome when the connection breaks', async () => {
    bench.program(
      'ssh',
      `for last in "$@"; do :; done
(sh -c "$(printf '%s' "$last" | sed 's,/var/lib/,${bench.folder}/var/,g')") | sed -u '/paddock: end/d'; exit 255`,
    );
    expect(await visit('sleep 0.1\n')).toMatchObject({
      ok: true,
      value: { scriptResult: { failures: [{ reason: 'guest_script_cut_off' }] } },
    });
  });

  it('can be aborted before or during the script', async () => {
    bench.program('ssh', `printf '%s\\n' ${fixtureTarget.uuid} 1 'paddock: seen'; exec sleep 600`);
    const stop = new AbortController();
    const input = () => {
      setTimeout(() => {
        stop.abort();
      }, 100);
      return Promise.resolve('');
    };
    expect(await visit('exit 0\n', { signal: stop.signal, input })).toMatchObject({
      ok: true,
      value: { scriptResult: { failures: [{ reason: 'interrupted' }] } },
    });
    expect(await visit('exit 0\n', { signal: AbortSignal.abort() })).toMatchObject({
      failures: [{ reason: 'interrupted' }],
    });
  });

  it('closes the connection if the callback throws', async () => {
    const bug = new Error('a bug');
    await expect(visit('exit 0\n', { input: () => Promise.reject(bug) })).rejects.toBe(bug);
  });
});
