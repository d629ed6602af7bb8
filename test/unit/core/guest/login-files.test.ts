import { expect, test } from 'vitest';
import { splitListings } from '../../../../src/core/guest/login-files.ts';

const marker = 'paddock: login files\n';
const before = '7 -rw- 80 10:00 .ssh/authorized_keys\n8 -rw- 40 10:00 /etc/group\n';
const session = (after) => `output\n${marker}${before}${marker}${after}`;

test('a login survives the installation of keys', () => {
  const after =
    '12 -rw- 160 10:05 .ssh/authorized_keys\n 8 -rw-  40 10:00 /etc/group\n13 -rw-   4 10:05 /run/sshd.pid\n';
  expect(splitListings(session(after))).toEqual({ output: 'output\n', listing: after });
});

test.each([
  ['a changed group', session(before.replace('40 10:00', '52 10:05'))],
  ['a new environment file', session(`${before}9 -rw- 10 10:05 /etc/environment\n`)],
  ['a missing listing', session('')],
  ['an early exit', 'output\n'],
])('a login is not kept after %s', (_name, stdout) => {
  expect(splitListings(stdout)).toEqual({ output: 'output\n', listing: null });
});
