import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { shippedScripts } from './script-fixture.ts';

test.each([
  ['permitrootlogin no', 'warned'],
  ['PermitRootLogin no', 'warned'],
  ['PermitRootLogin forced-commands-only', 'warned'],
  ['PermitRootLogin prohibit-password', ''],
])('an SSH server that reports %s gives %j', (setting, expected) => {
  const script = `. "$0/set-up-control.sh"
sshd() { echo ${setting}; }
warn_about_key_file() { printf warned; }
check_root_login`;
  expect(execFileSync('sh', ['-c', script, shippedScripts], { encoding: 'utf8' })).toBe(expected);
});
