import { expect, test } from 'vitest';
import { isOutdatedState } from '../../../../src/core/recovery/adopt.ts';
import { emptyState, maxEvents } from '../../../../src/core/state/model.ts';

const operation = (id, endedAt, ...states) => ({
  id,
  endedAt,
  steps: states.map((state, index) => ({ id: `meta/${index}`, state })),
});

const closed = (id) => ({ key: `${id}/operation.complete`, operationId: id });

const documentOf = (open, ...events) => ({
  ...emptyState('test'),
  operation: open,
  events,
});

const last = operation('b', 'then', 'complete', 'complete');
const many = Array.from({ length: maxEvents }, () => closed('c'));

test.each([
  ['with no archived operations', false, documentOf(null), null],
  ['that knows of the end of the last operation', false, documentOf(null, closed('a'), closed('b')), last],
  ['that does not', true, documentOf(null, closed('a')), last],
  ['from right before that end', false, documentOf(operation('b', null, 'complete', 'complete'), closed('a')), last],
  ['from the middle of it', true, documentOf(operation('b', null, 'complete', 'running'), closed('a')), last],
  [
    'that predates the verdicts of an archived recovery',
    false,
    documentOf(operation('b', null, 'complete', 'running'), closed('a')),
    operation('b', null, 'complete', 'complete'),
  ],
  ['with a later operation that is open', false, documentOf(operation('c', null, 'running'), closed('b')), last],
  ['with an earlier operation that is open', true, documentOf(operation('a', null, 'running')), last],
  [
    'whose open operation has evicted earlier events',
    false,
    documentOf(operation('c', null, 'running'), ...many),
    last,
  ],
])('a document %s: %s', (_, expected, state, onFile) => {
  expect(isOutdatedState(state, onFile)).toBe(expected);
});
