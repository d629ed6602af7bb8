import { describe, expect, it } from 'vitest';
import { emptyState, maxEvents, recordEvent } from '../../../../src/core/state/model.ts';
import { at } from '../../../fakes/model-document.ts';

function event(key) {
  return { key, at, kind: 'note', node: null, operationId: null, text: key };
}

describe('recordEvent', () => {
  it('appends events without duplicates', () => {
    const once = recordEvent(recordEvent(emptyState('x'), event('a')), event('b'));
    expect(once.events.map((each) => each.key)).toEqual(['a', 'b']);
    expect(recordEvent(once, { ...event('a'), text: 'again' })).toBe(once);
  });

  it('keeps the most recent events', () => {
    let state = emptyState('x');
    for (let count = 0; count < maxEvents + 3; count += 1) state = recordEvent(state, event(String(count)));
    expect([state.events.length, state.events[0]?.key]).toEqual([500, '3']);
  });
});
