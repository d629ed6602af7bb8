import { expect, test } from 'vitest';
import { startActiveTimeout } from '../../../../src/core/base/timeout.ts';

/** Fake timers that fire in order. A suspended process sees one timer fire very late. */
function fakeTimers() {
  const set = [];
  const timers = {
    setTimeout(then, ms) {
      set.push({ then, ms });
      return set.at(-1);
    },
    clearTimeout(timer) {
      set.splice(set.indexOf(timer), 1);
    },
  };
  return { set, timers };
}

test('a timeout runs in slices, counts a pause as one slice, and waits once more for pending input', () => {
  const { set, timers } = fakeTimers();
  const ends = [];
  startActiveTimeout(4_000, timers, () => ends.push('over'));
  const waited = [];
  for (let next = set.shift(); next !== undefined; next = set.shift()) {
    expect(ends).toEqual([]);
    waited.push(next.ms);
    next.then();
  }
  expect(waited).toEqual([...Array(8).fill(500), 0]);
  expect(ends).toEqual(['over']);
});

test('does not expire if the response arrives in time', () => {
  const { set, timers } = fakeTimers();
  const heard = startActiveTimeout(4_000, timers, () => expect.unreachable());
  set.shift()?.then();
  heard();
  expect(set).toEqual([]);
});
