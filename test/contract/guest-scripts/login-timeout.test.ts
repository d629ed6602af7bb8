import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { firstRows } from '../../setup/tiers.ts';
import { readScripts } from './guest-root.ts';
import { shippedScripts } from './script-fixture.ts';

test.each([
  ['GNU', 137],
  ['uutils', 124],
])('start-up files that the timeout of %s has killed stop the command', (_, status) => {
  const bin = temporaryDirectory('paddock-timeout-');
  writeFileSync(join(bin, 'timeout'), `#!/bin/sh\nexit ${status}\n`, { mode: 0o755 });
  const script = '. "$0/login-environment.sh"; paddock_login; echo ran';
  const env = { PATH: `${bin}:/usr/bin:/bin`, SHELL: '/bin/sh' };
  const result = spawnSync('/bin/sh', ['-c', script, shippedScripts], { env, encoding: 'utf8' });
  expect(result).toMatchObject({ status: 125, stdout: '', stderr: expect.stringContaining('did not finish') });
});

test.each(firstRows(1, ['sh', 'bash']))('%s waits for slow start-up files, and says so once', (shell) => {
  const home = temporaryDirectory('paddock-slow-');
  writeFileSync(join(home, '.profile'), 'sleep 1; export A=start\n');
  const functions = readScripts('login-environment');
  const script = `${functions.replaceAll(/(?<=sleep |-t)10/gu, '0.1')}paddock_login; echo "$A"`;
  const env = { PATH: '/usr/bin:/bin', HOME: home, SHELL: `/bin/${shell}` };
  const result = spawnSync(shell, ['-c', script], { env, encoding: 'utf8' });
  expect(result).toMatchObject({ stdout: 'start\n', stderr: expect.stringMatching(/^paddock: waiting .*\n$/u) });
});
