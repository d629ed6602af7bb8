import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { rewriteScript } from '../../../../src/host/network/hosts-file.ts';

test('the script writes text literally, and refuses a file that has changed', () => {
  const directory = mkdtempSync(join(tmpdir(), 'paddock-hosts-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'hosts');
  const rewrite = (from, to) => spawnSync('sh', ['-e'], { input: rewriteScript(file, { from, to }) }).status;
  const text = "# it's $(echo a) `echo b` %s \\n\n".repeat(10_000);
  writeFileSync(file, '');
  expect(rewrite('', text)).toBe(0);
  expect(rewrite('', 'other')).toBe(1);
  expect(readFileSync(file, 'utf8')).toBe(text);
});
