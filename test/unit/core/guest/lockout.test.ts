import { expect, test } from 'vitest';
import { readLoginRefusal, readSudoRefusal } from '../../../../src/core/guest/lockout.ts';

test.each([
  ['Authorized use only\r\ndba@127.0.0.1: Permission denied (publickey,gssapi-keyex).\r\n', 'login_key'],
  ['Host key for 0b9c has changed and you have requested strict checking.', 'host_key'],
  ['kex_exchange_identification: read: Connection reset by peer', 'closed_port'],
  ['Connection closed by 127.0.0.1 port 2222', 'closed_port'],
  ['This account is currently not available.', 'login_shell'],
  ['Password change required but no TTY available.', 'expired_account'],
  ['System is booting up. See pam_nologin(8)\nConnection closed by 127.0.0.1 port 2222', undefined],
  ['Load key "login": error in libcrypto\ndba@127.0.0.1: Permission denied (publickey).', undefined],
  ['Connection timed out during banner exchange', undefined],
  ['ssh: connect to host 127.0.0.1 port 2222: Connection refused', undefined],
  ['bash: /home/dba/.bashrc: Permission denied', undefined],
])('a login that prints %j has the cause %s', (output, cause) => {
  expect(readLoginRefusal('dba', output)?.cause).toBe(cause);
});

test.each([
  ['sudo: a password is required', 'sudo_rule'],
  ['sudo-rs: interactive authentication is required', 'sudo_rule'],
  ['dba is not in the sudoers file.', 'sudo_rule'],
  ['sudo: sorry, you must have a tty to run sudo', 'sudo_terminal'],
  ['sudo: unable to resolve host meta', undefined],
])('a sudo that prints %j has the cause %s', (output, cause) => {
  expect(readSudoRefusal('dba', output)?.cause).toBe(cause);
});
