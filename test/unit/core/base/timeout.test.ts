import { expect, test } from 'vitest';
import { startActiveTimeout, type Timers } from '../../../../src/core/base/timeout.ts';

/** Fake timers that fire in order. A suspended process sees one timer fire very late. */
function fakeTimers() {
  interface Timer {
    readonly then: () => void;
    readonly ms: number;
  }
  const set: Timer[] = [];
  const timers: Timers<Timer> = {
    setTimeout(then, ms) {
      set.push({ then, ms });
      return set.at(-1) as Timer;
    },
    clearTimeout(timer) {
      set.splice(set.indexOf(timer), 1);
    },
  };
  return { set, timers };
}

test('a timeout runs in slices, counts a pause as one slice, and waits once more for pending input', () => {
  const { set, timers } = fakeTimers();
  const ends: string[] = [];
  startActiveTimeout(4_000, timers, () => ends.push('over'));
  const waited: number[] = [];
  for (let next = set.shift(); next !== undefined; next = set.shift()) {
    expect(ends).toEqual([]);
    waited.push(next.ms);
    next.then();
  }
  expect(waited).toEqual([...Array<number>(8).fill(500), 0]);
  expect(ends).toEqual(['over']);
});

test('does not expire if the response arrives in time', () => {
  const { set, timers } = fakeTimers();
  const heard = startActiveTimeout(4_000, timers, () => expect.unreachable());
  set.shift()?.then();
  heard();
  expect(set).toEqual([]);
});
