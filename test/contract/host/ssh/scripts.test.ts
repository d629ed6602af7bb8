import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import type { Result } from '../../../../src/core/errors/result.ts';
import { runGuestScript } from '../../../../src/host/ssh/exec.ts';
import type { ScriptResult, ScriptRequest } from '../../../../src/ports/guest.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { fixtureTarget, openScriptFixture, type ScriptFixture } from '../../guest-scripts/script-fixture.ts';
import { needs } from '../../../setup/needs.ts';

const linux = process.platform === 'linux' && spawnSync('flock', ['--version']).status === 0;

let bench: ScriptFixture;
let directory = '';

beforeEach(() => {
  bench = openScriptFixture();
  directory = bench.folder;
});

function run(script: string, changes: Partial<ScriptRequest> = {}): Promise<Result<ScriptResult>> {
  bench.script(script);
  const signal = new AbortController().signal;
  const request = { script: 'report', arguments: [], timeoutMs: 120_000, signal, ...changes } as const;
  return runGuestScript(bench.world, fixtureTarget, request);
}

describe('a script in a guest', needs('Linux and flock', linux), () => {
  it('receives arguments and input, and returns its status and output', async () => {
    const script = 'printf "<%s>" "$@"; cat; echo fault >&2; exit 7\n';
    expect(await run(script, { arguments: ["it's", '', 'a  b'], stdin: 'input\n\0rest' })).toEqual({
      ok: true,
      value: { exitStatus: 7, stdout: "<it's><><a  b>input\n\0rest", stderr: 'fault' },
    });
  });

  it('leaves only the lock file behind', async () => {
    expect(await run('ls -d "$0" >/dev/null && ls -ld "$(dirname "$0")" | cut -c 1-10\n')).toMatchObject({
      value: { exitStatus: 0, stdout: 'drwx------\n' },
    });
    expect(readdirSync(join(directory, 'run'))).toEqual(['paddock.lock']);
  });

  it.each([
    ['the script', 's/exit 0/exit 1/', 'the script was corrupted in transfer'],
    ['the input', 's/input/imput/', 'the script was corrupted in transfer'],
    ['the end', '$d', 'the script was corrupted in transfer'],
  ])('does not run when %s is corrupted in transit', async (_what, edit, detail) => {
    bench.program('ssh', `for last in "$@"; do :; done\nsed '${edit}' | sh -c "$last"`);
    expect(await run(`touch ${directory}/ran; exit 0\n`, { stdin: 'input\nlast\n' })).toMatchObject({
      failures: [{ reason: 'guest_script_refused', detail }],
    });
    expect(readdirSync(directory)).not.toContain('ran');
  });

  it('is refused if sudo requires a password', async () => {
    bench.program('sudo', 'echo "sudo: a password is required" >&2; exit 1');
    expect(await run('exit 0\n')).toMatchObject({
      failures: [{ reason: 'guest_script_refused', node: 'node-1', detail: 'sudo: a password is required' }],
    });
  });

  it('is killed on timeout with its children, which BusyBox timeout does not kill', async () => {
    bench.program('timeout', 'shift 2; (sleep "$1"; kill $$) >/dev/null & shift; exec "$@"');
    const late = await run("sh -c 'sleep 600 & sleep 600'\n", { timeoutMs: 1000 });
    expect(late).toMatchObject({ failures: [{ reason: 'guest_script_late' }] });
    // The next script waits for the lock, which a surviving child would still hold.
    bench.program('timeout', 'shift 3; exec "$@"');
    expect(await run('exit 0\n', { timeoutMs: 60_000 })).toMatchObject({ value: { exitStatus: 0 } });
  });

  releaseTest('is killed on timeout by the timeout of uutils, which signals only its own process group', async () => {
    bench.program(
      'timeout',
      `exec python3 -c '
import os, signal, subprocess, sys
if os.getpgrp() != os.getpid(): os.setpgid(0, 0)
child = subprocess.Popen(sys.argv[4:])
try: sys.exit(child.wait(int(sys.argv[3])))
except subprocess.TimeoutExpired:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    os.kill(0, signal.SIGTERM)
    child.wait()
    sys.exit(124)' "$@"`,
    );
    const late = await run('sleep 600 & sleep 600\n', { timeoutMs: 1000 });
    expect(late).toMatchObject({ failures: [{ reason: 'guest_script_late' }] });
    // A surviving process would still hold the lock.
    expect(await run('exit 0\n', { timeoutMs: 60_000 })).toMatchObject({ value: { exitStatus: 0 } });
  });

  it('has an unknown outcome when the connection breaks', async () => {
    bench.program('ssh', 'for last in "$@"; do :; done\nsh -c "$last" | sed "/paddock: end/d"; exit 255');
    expect(await run('echo done\n')).toMatchObject({
      failures: [{ reason: 'guest_script_cut_off', connectionLost: true }],
    });
  });

  releaseTest('waits for an earlier script to finish', async () => {
    const [first, second] = await Promise.all([
      run(`mkdir ${directory}/held && sleep 1 && rmdir ${directory}/held\n`),
      run(`mkdir ${directory}/held && sleep 1 && rmdir ${directory}/held\n`),
    ]);
    expect([first, second]).toMatchObject([{ value: { exitStatus: 0 } }, { value: { exitStatus: 0 } }]);
  });

  it.each([
    ['Host key verification failed.', 'guest_identity'],
    ['ssh: connect to host 127.0.0.1 port 1: Connection refused', 'guest_not_ready'],
  ])('reports an ssh connection failure: %s', async (output, reason) => {
    bench.program('ssh', `echo '${output}' >&2; exit 255`);
    expect(await run('exit 0\n')).toMatchObject({ failures: [{ reason }] });
  });

  it('does not report a wait if the guest refused immediately', async () => {
    bench.program('ssh', "echo 'Connection closed by 127.0.0.1 port 1' >&2; exit 255");
    const refused = await run('exit 0\n');
    expect(refused.ok ? [] : refused.failures.map((each) => describeFailure(each).message)).toEqual([
      expect.stringMatching(/^node node-1: the guest's SSH port is closed\. /u),
    ]);
  });

  it('is stopped when it exceeds the output limit', async () => {
    expect(await run('head -c 2000000 /dev/zero\n')).toMatchObject({
      failures: [{ reason: 'guest_script_cut_off', detail: 'too much output', connectionLost: false }],
    });
  });
});
