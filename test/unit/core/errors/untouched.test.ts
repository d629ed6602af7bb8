import { expect, it } from 'vitest';
import { describeFailure, markNothingChanged } from '../../../../src/core/errors/catalog.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';

const full = failure('disk_full', { path: '/h/state', mountPoint: '/h' });

function left(given) {
  const result = markNothingChanged(fail(given));
  return result.ok ? undefined : result.failures.map((each) => describeFailure(each).left).join();
}

it('marks a failure before any change as leaving nothing behind', () => {
  expect(describeFailure(full).left).toBe('known');
  expect(left(full)).toBe('nothing');
  expect(left(failure('unknown_file', { folder: '/h', names: ['x'], stays: 'folder' }))).toBe('nothing');
  expect(markNothingChanged(ok(1))).toEqual(ok(1));
});

it('does not mark failures with an unknown VM state or an already published state file', () => {
  expect(left(failure('internal_error', { problem: 'x' }))).toBe('unknown');
  expect(left(failure('state_not_durable', { folder: '/h/state', problem: 'EIO' }))).toBe('known');
});
