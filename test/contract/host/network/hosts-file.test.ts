import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { rewriteScript } from '../../../../src/host/network/hosts-file.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

test('the script writes text literally, and refuses a file that has changed', () => {
  const directory = temporaryDirectory('paddock-hosts-');
  const file = join(directory, 'hosts');
  const rewrite = (from, to) => spawnSync('sh', ['-e'], { input: rewriteScript(file, { from, to }) }).status;
  const text = "# it's $(echo a) `echo b` %s \\n\n".repeat(10_000);
  writeFileSync(file, '');
  expect(rewrite('', text)).toBe(0);
  expect(rewrite('', 'other')).toBe(1);
  expect(readFileSync(file, 'utf8')).toBe(text);
});
