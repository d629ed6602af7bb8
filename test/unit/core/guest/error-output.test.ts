import { expect, it } from 'vitest';
import { sanitizeGuestMessage } from '../../../../src/core/guest/results.ts';

it.each([
  ['a\nthe marker cannot be written\n', 'the marker cannot be written'],
  [
    '/run/paddock.pdkAld/script: line 777: cannot create /x: Read-only file system',
    'cannot create /x: Read-only file system',
  ],
  ['no marker (/run/paddock.a1/script: 9: cannot create /x)', 'no marker (cannot create /x)'],
  ['\u001b[31mred\u202eder', '\\x1b[31mred\\u202eder'],
  ['e'.repeat(400), 'e'.repeat(300)],
  ['', ''],
])('%j is reported as %j', (said, told) => {
  expect(sanitizeGuestMessage(said)).toBe(told);
});
