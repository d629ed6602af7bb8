import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { present } from '../../../src/cli/output.ts';
import { failure } from '../../../src/core/errors/result.ts';
import { createTerminalApprover } from '../../../src/host/system/prompt.ts';
import { plainNodes } from '../engine/lab.ts';
import { collector } from './collector.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';

const columns = 40;
const long = 'word '.repeat(30).trim();
const tooLong = (text) => text.split('\n').filter((line) => line.length > columns);

function terminal() {
  const { stream, text } = collector();
  return { stream: Object.assign(stream, { isTTY: true, columns }), text };
}

async function presented(outcome, { format = 'text', stdout = terminal(), stderr = terminal() } = {}) {
  const streams = { stdout: stdout.stream, stderr: stderr.stream };
  await present(outcome, { format, streams, color: false, commandOptions: { file: null, home: null } });
  return { stdout: stdout.text(), stderr: stderr.text() };
}

test('each stream is wrapped only if it is a terminal', async () => {
  const failures = [failure('usage_error', { problem: long })];
  const outcome = { kind: 'failed', failures, report: { status: 'error', json: {}, text: long } };
  const piped = await presented(outcome, { stdout: collector() });
  expect(piped.stdout).toBe(`${long}\n`);
  expect(piped.stderr.replaceAll('\n  ', ' ')).toBe(`error: ${long}\n`);
  expect(tooLong(piped.stderr)).toEqual([]);
  const logged = await presented(outcome, { stderr: collector() });
  expect(logged.stdout.replaceAll('\n  ', ' ')).toBe(`${long}\n`);
  expect(tooLong(logged.stdout)).toEqual([]);
  expect(logged.stderr).toBe(`error: ${long}\n`);
});

test.each([
  ['JSON', 'json', { kind: 'result', exit: 0, json: { long }, text: '' }],
  ['a file', 'text', { kind: 'result', exit: 0, json: {}, text: long, verbatim: true }],
  [
    'guest output',
    'text',
    { kind: 'stream', chunks: [{ to: 'stdout', text: long }], end: () => ({ kind: 'passed_through', exit: 0 }) },
  ],
])('%s is not wrapped', async (_, format, outcome) => {
  expect((await presented(outcome, { format })).stdout).toContain(long);
});

test('a prompt is wrapped', async () => {
  const { stream: output, text } = terminal();
  const input = Object.assign(new PassThrough().end('purge\n'), { isTTY: true });
  const approver = createTerminalApprover({ input, output, signal: new AbortController().signal });
  expect(await approver.confirm({ lines: [long], expected: 'purge' })).toEqual({ kind: 'approved' });
  expect(tooLong(text())).toEqual([]);
  expect(text().replaceAll('\n  ', ' ')).toBe(`${long}\nType purge to confirm: `);
});

async function runBothWays(line) {
  const home = createTestDirectory();
  writeFileSync(join(home, 'paddock.yml'), plainNodes(2));
  const env = { NO_COLOR: '1' };
  const { stream: stdout, text } = terminal();
  await runInProcess(line.split(' '), home, { stdout, env });
  return { shown: text(), piped: (await runInProcess(line.split(' '), home, { env })).stdout };
}

test.each(['image list', 'explain vm_shares', 'explain recreate'])('%s fits the terminal', async (line) => {
  const { shown, piped } = await runBothWays(line);
  expect(tooLong(piped)).not.toEqual([]);
  expect(tooLong(shown).filter((each) => !each.includes('paddock '))).toEqual([]);
});

test.each(['bash', 'zsh', 'fish'])('the completion script for %s is the same on a terminal', async (shell) => {
  const { shown, piped } = await runBothWays(`completion ${shell}`);
  expect(tooLong(piped)).not.toEqual([]);
  expect(shown).toBe(piped);
});
