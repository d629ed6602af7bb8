import { expect, it } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { failure } from '../../../../src/core/errors/result.ts';

it.each([
  ['start', [['up']]],
  ['ssh', [['up']]],
  ['exec', [['up']]],
  ['restart', [['up']]],
  ['logs', [['up']]],
  ['stop', [['status']]],
])('without a lab, %s suggests %j', (command, next) => {
  expect(describeFailure(failure('no_deployment', { command })).next).toEqual(next);
});
