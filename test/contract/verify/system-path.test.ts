import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openSystemPath } from '../../../scripts/verify/system-path.mjs';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

test("the quick tier finds this Node.js and the system's programs, and none of the user's", () => {
  const own = temporaryDirectory('paddock-own-');
  for (const name of ['node', 'uname', 'own-tool'])
    writeFileSync(join(own, name), '#!/bin/sh\necho own\n', { mode: 0o755 });
  const { path, close } = openSystemPath(`${own}:${process.env.PATH}`);
  onTestFinished(close);
  const script = 'node -p process.execPath; npm --version; uname; command -v own-tool || echo hidden';
  const lines = execFileSync('sh', ['-ec', script], { env: { PATH: path }, encoding: 'utf8' }).split('\n');
  expect(lines).toEqual([process.execPath, expect.stringMatching(/^\d+\./u), 'Linux', 'hidden', '']);
  expect(path).not.toContain('/usr/local');
});
