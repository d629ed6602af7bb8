import { expect, test } from 'vitest';
import { findNonUtf8Argument } from '../../../src/cli/parse.ts';

const typed = (...words) => {
  const bytes = words.flatMap((word) => [Buffer.from(word), Buffer.of(0)]);
  return () => Buffer.concat(bytes);
};
const start = ['node', 'paddock'];

test('detects an argument with invalid UTF-8 and returns it as Node decoded it', () => {
  const bytes = Buffer.of(0x72, 0xff, 0x61);
  expect(findNonUtf8Argument(['exec', 'meta', 'r\uFFFDa'], typed(...start, 'exec', 'meta', bytes))).toBe(3);
});

test('accepts a literal replacement character, even next to an empty argument', () => {
  expect(findNonUtf8Argument(['exec', '', '\uFFFD'], typed(...start, 'exec', '', '\uFFFD'))).toBeNull();
});

test('skips arguments without a replacement character', () => {
  expect(findNonUtf8Argument(['plan'], () => expect.unreachable())).toBeNull();
});

test('accepts the arguments if the raw command line is unavailable', () => {
  expect(findNonUtf8Argument(['\uFFFD'], () => Buffer.alloc(0))).toBeNull();
});
