import { spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import * as serial from '../../../../../src/backends/qemu/process/console.ts';
import { qemuRootShell } from '../../../../../src/backends/qemu/process/root-shell.ts';
import { ok } from '../../../../../src/core/errors/result.ts';
import { rootShellSocket } from '../../../../../src/core/spec/vm.ts';
import { temporaryDirectory } from '../../../../fakes/temporary-directory.ts';

const idlePort = { label: 'root-shell', filename: 'disconnected:unix:', 'frontend-open': true };
const terminal = { kind: 'terminal', rows: 31, columns: 97, type: 'xterm' };
const ready = '\0paddock:ready;';

/** Runs the guest's side of each session on this host, with a socket in place of the port, unless `serve` replaces it. */
function openShell({ mode = { kind: 'script' }, chardevs = [idlePort], serve, timeoutMs, lacks, env } = {}) {
  const folder = temporaryDirectory('paddock-shell-');
  const script = join(folder, 'shell.sh');
  const functions = readFileSync('qemu/guest/boot-root-shell.sh', 'utf8').replace(`command -v ${lacks}`, 'false');
  // A terminal must not depend on a cat that passes on partial lines.
  const cat = mode === terminal ? 'cat() { grep --line-buffered ""; }\n' : '';
  writeFileSync(script, `${cat}${functions.replaceAll(/(?<=[" =])\/(?:run|root)\b/gu, folder)}"shell_$@"\n`);
  const runSession = (socket) => {
    spawn('sh', [script, 'session'], { env, detached: true, stdio: [socket, socket, 'ignore'] });
    socket.destroy();
  };
  const target = { name: 'meta', sockets: { console: join(folder, 'tty') } };
  const server = createServer({ pauseOnConnect: true }, serve ?? runSession).listen(rootShellSocket(target.sockets));
  const query = vi.spyOn(serial, 'queryChardevs').mockResolvedValue(ok(chardevs));
  const abort = new AbortController();
  onTestFinished(() => {
    abort.abort();
    query.mockRestore();
    server.close();
  });
  const input = new PassThrough();
  let shown = '';
  const output = new PassThrough().on('data', (bytes) => (shown += bytes.toString('latin1')));
  const ended = qemuRootShell({ input, output }, timeoutMs).open(target, mode, abort.signal);
  const run = (text) => (input.end(text), ended);
  return { folder, input, abort, ended, run, shown: () => shown };
}

test('a script returns its exact output and status, and its commands cannot consume it', async () => {
  const shell = openShell();
  expect(await shell.run(`cat\nhead -c 300000 /dev/zero\nprintf '\u{1d}\\377\\n\\0pad' >&2\nexit 7`)).toEqual(ok(7));
  expect(shell.shown()).toBe(`${'\0'.repeat(300_000)}\u{1d}\u{ff}\n\0pad`);
  expect(readdirSync(shell.folder).toSorted()).toEqual(['shell.sh', 'tty.r']);
});

test('the output of a script does not depend on a cat that ends at an empty pipe', async () => {
  const bin = temporaryDirectory('paddock-cat-');
  writeFileSync(join(bin, 'cat'), '#!/bin/sh\n[ -p /dev/stdin ] || exec /bin/cat\n', { mode: 0o755 });
  const shell = openShell({ env: { PATH: `${bin}:${process.env['PATH']}` } });
  expect([await shell.run('echo text'), shell.shown()]).toEqual([ok(0), 'text\n']);
});

test('a script runs without Perl', async () => {
  expect(await openShell({ lacks: 'perl' }).run('exit 3')).toEqual(ok(3));
});

test('an empty script succeeds, and an oversized script is refused', async () => {
  expect(await openShell().run('')).toEqual(ok(0));
  expect(await openShell().run('#'.repeat(2 ** 20 + 1))).toMatchObject({ failures: [{ reason: 'usage_error' }] });
});

test('a background process outlives a finished script', async () => {
  const shell = openShell();
  expect(await shell.run('{ until [ -e go ]; do sleep 0.1; done; touch late; } &')).toEqual(ok(0));
  writeFileSync(join(shell.folder, 'go'), '');
  await expect.poll(() => existsSync(join(shell.folder, 'late'))).toBe(true);
});

test('an interruption hangs up the script', async () => {
  const shell = openShell();
  shell.input.end("trap 'touch hung-up' HUP; sleep 600 & echo started; wait");
  await expect.poll(shell.shown).toBe('started\n');
  shell.abort.abort();
  expect(await shell.ended).toEqual(ok('aborted'));
  await expect.poll(() => existsSync(join(shell.folder, 'hung-up'))).toBe(true);
});

test.each(['python3', 'script'])('a terminal has its size, Ctrl-C and an exit status without %s', async (lacks) => {
  const shell = openShell({ mode: terminal, lacks });
  await expect.poll(shell.shown).toMatch(/# $/u);
  shell.input.write(`sh -c 'echo $TERM $(stty size); exec sleep 600'\r`);
  await expect.poll(shell.shown).toContain('xterm 31 97');
  shell.input.write('\u{3}');
  await expect.poll(shell.shown).toMatch(/\^C[^]*# $/u);
  shell.input.write('exit 9\r');
  expect(await shell.ended).toEqual(ok(9));
});

test('the escape key ends the shell', async () => {
  const shell = openShell({ mode: terminal });
  await expect.poll(shell.shown).toMatch(/# $/u);
  shell.input.write('echo pid=$$.\r');
  await expect.poll(shell.shown).toMatch(/pid=\d+\./u);
  // Bash does not always run an exit trap when its terminal hangs up, so the test watches the process.
  const isRunning = () => existsSync(`/proc/${/pid=(\d+)/u.exec(shell.shown())[1]}/exe`);
  expect(isRunning()).toBe(true);
  shell.input.write('\u{1d}');
  expect(await shell.ended).toEqual(ok('left'));
  await expect.poll(isRunning).toBe(false);
});

test('skips the output of an earlier session, and reads a message that arrives in pieces', async () => {
  const serve = async (socket) => {
    for (const piece of [`old\0paddock:exit 1;${ready}`, 'new\0', 'paddock:ex', 'it 25', '5;']) {
      socket.resume().write(piece);
      await sleep(30);
    }
  };
  const shell = openShell({ serve });
  expect(await shell.run('true')).toEqual(ok(255));
  expect(shell.shown()).toBe('new');
});

test.each([
  ['stops', (socket) => socket.end()],
  ['reboots', (socket) => socket.write(ready)],
])('a script fails if the guest %s', async (_, lose) => {
  const serve = (socket) =>
    socket
      .once('data', () => lose(socket))
      .resume()
      .write(ready);
  expect(await openShell({ serve }).run('true')).toMatchObject({ failures: [{ reason: 'root_shell_lost' }] });
});

test.each([
  [{ problem: 'no_device' }, []],
  [{ problem: 'no_service' }, [{ ...idlePort, 'frontend-open': false }]],
  [{ problem: 'no_answer' }, [idlePort]],
  [{ reason: 'console_busy' }, [{ ...idlePort, filename: 'unix:' }]],
])('fails with %o', async (expected, chardevs) => {
  const shell = openShell({ chardevs, serve: (socket) => socket.resume(), timeoutMs: 100 });
  expect(await shell.run('true')).toMatchObject({ failures: [{ reason: 'root_shell_unavailable', ...expected }] });
});
