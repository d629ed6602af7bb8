import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { shippedScripts } from './script-fixture.ts';

test.each([
  ['GNU', 137],
  ['uutils', 124],
])('start-up files that the timeout of %s has killed are reported, and not tried again', (_, status) => {
  const bin = temporaryDirectory('paddock-timeout-');
  writeFileSync(join(bin, 'timeout'), `#!/bin/sh\nexit ${status}\n`, { mode: 0o755 });
  const script = '. "$0/login-environment.sh"; paddock_login; echo ran';
  const env = { PATH: bin, SHELL: '/bin/sh' };
  const { stdout, stderr } = spawnSync('/bin/sh', ['-c', script, shippedScripts], { env, encoding: 'utf8' });
  expect([stdout, stderr.match(/did not finish/gu)?.length]).toEqual(['ran\n', 1]);
});
