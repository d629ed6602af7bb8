import { spawn, spawnSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { fastShell } from '../../../src/core/guest/shell.ts';
import { parseStepEnd, renderStepInput } from '../../../src/core/provision/launch.ts';
import { executeCommand, shellStep } from '../../../src/core/provision/shell-commands.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { until } from '../../lab/until.ts';
import { firstRows, releaseTest } from '../../setup/tiers.ts';
import { copyLaunch } from './copy-launch.ts';
import { readScripts } from './guest-root.ts';

const success = { kind: 'exit', status: 0 };
let root = '';
const at = (name) => join(root, name);
const shell = (text) => spawnSync('sh', ['-ec', text], { cwd: root, encoding: 'utf8' }).stdout;

beforeEach(() => {
  root = temporaryDirectory('paddock-run-step-');
  for (const name of ['disk', 'memory']) mkdirSync(at(name));
});

/** Runs one session on this host. Unless `input` holds the answer, the connection has dropped. */
function session(mode, id, input) {
  const runner = readScripts('run-step')
    .replace('/var/lib/paddock/steps', at('disk'))
    .replace('/run/paddock-steps', at('memory'));
  const [program, ...args] = fastShell(runner, [mode, id]);
  const env = { ...process.env, PATH: `${root}:${process.env['PATH']}` };
  const options = { cwd: root, env, input, encoding: 'utf8', timeout: 300_000 };
  const { stdout, stderr, signal } = spawnSync(program, args, options);
  expect(signal).toBeNull();
  return { stdout, end: parseStepEnd(stderr) };
}

function start({ payload, ...launch }, id = randomUUID()) {
  const header = renderStepInput({ variables: {}, timeoutSeconds: 20, key: 'key', ...launch }, payload.length);
  return session('start', id, Buffer.concat([Buffer.from(header), Buffer.from(payload)]));
}

const step = (command, kind = 'run') => shellStep({ kind, command });
const copy = (mode, payload) => start({ command: copyLaunch({ source: 'file', path: '/f', mode, to: 'f' }), payload });

test('output through /dev/stderr and /dev/stdout arrives in order', () => {
  expect(start(step('echo 1; echo 2 >/dev/stderr; echo 3 >/dev/stdout; printf 4; exit 3'))).toEqual({
    stdout: '1\n2\n3\n4',
    end: { kind: 'exit', status: 3 },
  });
});

test.each([
  ['a pipe', '52'],
  ['a file', '44'],
])('the output goes through a pipe under a Bash whose here-documents are %s', (_kind, level) => {
  writeFileSync(at('sh'), `#!/bin/sh\nBASH_COMPAT=${level} exec bash --posix "$@"\n`, { mode: 0o755 });
  const { stdout, end } = start(step('echo 1; readlink /proc/self/fd/1 >/dev/stderr'));
  expect([stdout, end]).toEqual([expect.stringMatching(/^1\npipe:\S+\n$/u), success]);
});

const printPersonalities = step('cat /proc/$PPID/personality /proc/self/personality');

test('the runner has fixed addresses where the host allows that, and the step has random addresses', () => {
  const runner = shell('linux64 -R cat /proc/self/personality || echo 00000000');
  expect(start(printPersonalities)).toEqual({ stdout: `${runner}00000000\n`, end: success });
});

test('a step runs in a guest that cannot turn off address space randomization', () => {
  writeFileSync(at('linux64'), '#!/bin/sh\necho denied >&2; exit 1\n', { mode: 0o755 });
  expect(start(printPersonalities)).toEqual({ stdout: '00000000\n00000000\n', end: success });
});

test('the output is kept until the host has confirmed it', () => {
  start(step('echo reason'), 'a');
  expect(session('follow', 'a', 'received\n')).toEqual({ stdout: 'reason\n', end: success });
  expect(readdirSync(at('disk'))).toEqual(['a', 'key']);
});

test.each(firstRows(1, ['run', 'wait']))(
  'a background job of a %s step lives on, and its later output is discarded',
  async (kind) => {
    const job = 'timeout 30 sh -c "until [ -e go ]; do sleep 0.1; done"; seq 100000; touch done';
    const stdout = shell('seq 30000');
    expect(start(step(`{ ${job}; } & seq 30000`, kind), 'a')).toEqual({ stdout, end: success });
    writeFileSync(at('go'), '');
    await until('the job to end', () => existsSync(at('done')));
    expect(readFileSync(at('disk/a.out'), 'utf8')).toBe(stdout);
  },
);

test('an attempt of Paddock 0.3 is followed, although its session deletes the output', async () => {
  const attempt = `exec 9>>a; flock 9; echo started >&9; exec >>a.out; echo first
    until ls -l /proc/[0-9]*/fd/3 2>/dev/null | grep -qF "$PWD/a.out"; do sleep 0.1; done
    rm a.out; echo last; echo exit 0 >&9`;
  spawn('sh', ['-c', attempt], { cwd: at('disk'), stdio: 'ignore', timeout: 300_000 });
  await until('the attempt to start', () => existsSync(at('disk/a.out')));
  expect(session('follow', 'a', 'received\n')).toEqual({ stdout: 'first\nlast\n', end: success });
});

releaseTest('wait prints a repeated failure once', () => {
  const command = 'echo >>tries; [ $(wc -l <tries) = 3 ] || { printf no >&2; exit 10; }; echo yes';
  expect(start(step(command, 'wait'))).toEqual({ stdout: 'no\nyes\n', end: success });
});

test('an attempt that was followed never starts, even if its record stayed empty', () => {
  expect(session('follow', 'a', '').end).toEqual({ kind: 'absent' });
  writeFileSync(at('disk/a'), '');
  expect(start(step('echo ran'), 'a')).toEqual({ stdout: '', end: { kind: 'absent' } });
});

test.each([
  ['', success],
  ['started\nabsent\n', success],
  ['started\n', { kind: 'earlier', id: 'a' }],
])('an earlier attempt with the record %j gives %j', (record, end) => {
  writeFileSync(at('disk/key'), 'a\n');
  writeFileSync(at('disk/a'), record);
  expect(start({ ...step('true'), isFirst: true }).end).toEqual(end);
});

test.each([
  ['#! /bin/sh  -e \nfalse; exit 7', 1],
  ['#!/usr/bin/env bash\nexit $((2 ** 3))', 8],
  ['[ $# = 1 ] || exec "$0" 9; exit $1', 9],
  ['#!/no/such\n', 127],
])('the script %j exits with %i', (payload, status) => {
  expect(start({ command: executeCommand(Buffer.from(payload)), payload }).end).toEqual({ kind: 'exit', status });
});

test('a binary runs as a script', () => {
  const payload = readFileSync('/bin/true');
  expect(start({ command: executeCommand(payload), payload }).end).toEqual(success);
});

test.each([0, 65_536, 200_001])('a payload of %i bytes arrives whole', (bytes) => {
  const payload = randomBytes(bytes);
  expect(copy(0o644, payload).end).toEqual(success);
  expect(readFileSync(at('f')).equals(payload)).toBe(true);
});

test('a repeated copy follows the mode on the host', () => {
  for (const mode of ['644', '600', '755', '640']) {
    expect(copy(Number.parseInt(mode, 8), mode).end).toEqual(success);
    expect(shell('stat -c %a f; cat f')).toBe(`${mode}\n${mode}`);
  }
});

test('a copy over a file of the guest follows a link, and keeps the mode', () => {
  shell('echo old >real; chmod 440 real; ln -s real f');
  expect(copy(0o755, 'new').end).toEqual(success);
  expect(shell('readlink f; stat -c %a real; cat real')).toBe('real\n540\nnew');
  expect(readdirSync(root)).toEqual(['disk', 'f', 'memory', 'real']);
});

test('a step writes to an anonymous pipe that any user may reopen', () => {
  expect(start(step('readlink /proc/self/fd/1; stat -Lc %a /proc/self/fd/1')).stdout).toMatch(/^pipe:\[\d+\]\n622\n$/u);
});

test.each([
  ['is incomplete', 100_000, { kind: 'absent' }],
  ['cannot fit', 2 ** 50, { kind: 'absent', shortage: { neededBytes: 2 ** 50, freeBytes: expect.any(Number) } }],
])('a payload that %s starts nothing and is deleted', (_, bytes, end) => {
  const header = renderStepInput({ variables: {}, timeoutSeconds: 20, key: 'key', command: 'echo ran' }, bytes);
  expect(session('start', 'a', `${header}part`)).toEqual({ stdout: '', end });
  expect(readdirSync(at('disk'))).toEqual(['a']);
});

test('a large file is moved to its place, and keeps the mode of the file that it replaces', () => {
  const command = copyLaunch({ source: 'file', path: '/f', mode: 0o644, to: 'd/f' }, 2 ** 30);
  for (const [payload, mode] of [
    ['first', 644],
    ['second', 640],
  ]) {
    const { stdout: inode, end } = start({ command: `stat -c %i "$1"; ${command}`, payload });
    expect([end, shell('ls -A d; stat -c "%a %i" d/f; cat d/f')]).toEqual([success, `f\n${mode} ${inode}${payload}`]);
    shell('chmod 640 d/f');
  }
});
