import { expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { recordEvent } from '../../../../src/core/state/model.ts';
import { followEvents } from '../../../../src/engine/inspect/history.ts';
import { modelDocument } from '../../../fakes/model-document.ts';
import { lab } from '../lab.ts';

const event = (key, node) => ({
  key,
  kind: 'test',
  operationId: null,
  at: '2026-01-02T03:04:05.000Z',
  node,
  text: key,
});

/** Follows events while successive polls return these documents. Null means unreadable state. */
async function follow(probes, nodes = null) {
  const stop = new AbortController();
  let look = 0;
  const { ports } = lab();
  const store = {
    ...ports.store,
    read: () => {
      const state = probes[look] ?? null;
      look += 1;
      if (look === probes.length) stop.abort();
      const damaged = failure('interrupted', { command: 'read' });
      return Promise.resolve(state === null ? fail(damaged) : ok(state));
    },
  };
  const clock = { ...ports.clock, sleep: () => Promise.resolve() };
  const found = [];
  const seen = probes[0]?.events ?? [];
  for await (const events of followEvents({ store, clock }, { nodes, seen, signal: stop.signal })) {
    found.push(events.map(({ key }) => key).join(' '));
  }
  return found;
}

const before = recordEvent(modelDocument(), event('old', 'meta'));
const one = recordEvent(recordEvent(before, event('a', 'meta')), event('b', null));
const two = recordEvent(one, event('c', 'meta'));

test('emits each new event once and survives unreadable state', async () => {
  expect(await follow([before, one, one, null, two, two])).toEqual(['a b', 'c']);
});

test('filters events by node', async () => {
  expect(await follow([before, one, two, two], ['meta'])).toEqual(['a', 'c']);
});

test('continues after the oldest events are dropped', async () => {
  expect(await follow([before, { ...two, events: two.events.slice(-1) }, before])).toEqual(['c']);
});
