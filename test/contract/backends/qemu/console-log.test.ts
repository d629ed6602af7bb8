import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { markRelaunch, watchConsole } from '../../../../src/backends/qemu/process/console-log.ts';
import { readBootProgress } from '../../../../src/core/guest/boot-console.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

function logWith(text: string) {
  const file = join(temporaryDirectory('paddock-console-'), 'serial.log');
  writeFileSync(file, text, { mode: 0o600 });
  return file;
}

test('a dead end does not outlast the next launch, even if its prompt ends no line', () => {
  const file = logWith('EDK II\r\nShell> ');
  expect(readBootProgress(readFileSync(file, 'utf8')).deadEnd?.kind).toBe('uefi_shell');
  expect(markRelaunch(file).ok).toBe(true);
  expect(readBootProgress(readFileSync(file, 'utf8'))).toMatchObject({ stage: null, deadEnd: null, lastLines: [] });
});

test('a launch adds nothing to the log of a guest that has not run since the last launch', () => {
  const empty = logWith('');
  markRelaunch(empty);
  expect(readFileSync(empty, 'utf8')).toBe('');
  const used = logWith('meta login: ');
  markRelaunch(used);
  const once = readFileSync(used, 'utf8');
  markRelaunch(used);
  expect(readFileSync(used, 'utf8')).toBe(once);
});

test('a watch reads the log at once, and again when it ends', async () => {
  const serial = logWith('first\n');
  const stop = new AbortController();
  const seen: string[] = [];
  const watching = watchConsole({ logs: { serial, qemu: serial } }, stop.signal, (log) => seen.push(log));
  appendFileSync(serial, 'last\n');
  stop.abort();
  expect(await watching).toBe('first\nlast\n');
  expect(seen).toEqual(['first\n']);
});
