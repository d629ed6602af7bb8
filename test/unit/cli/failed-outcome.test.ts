import { expect, test } from 'vitest';
import { failedOutcomeJson, operationOutcome } from '../../../src/ui/outcomes.ts';
import { failure } from '../../../src/core/errors/result.ts';
import { PaddockError } from '../../../src/library/error.ts';

test('a library error names the failed nodes, suggests the retry and repeats no message', async () => {
  const interrupted = failure('interrupted', { command: 'waiting for the guest', leaves: 'machines' });
  const report = {
    operationId: null,
    status: 'cancelled',
    nodes: [],
    steps: [],
    retained: [],
    failures: ['db', 'web'].map((node) => ({ node, stage: 'set_up_guest', failure: interrupted })),
  };
  const commandOptions = { file: null, home: '/lab' };
  const invocation = { commandOptions, arguments: ['db', 'web'], options: {} };
  const outcome = await operationOutcome('start', report, invocation);

  const error = new PaddockError(failedOutcomeJson(outcome, commandOptions));

  expect(error.reason).toBe('interrupted');
  expect(error.failures.map(({ nodes }) => nodes)).toEqual([['db'], ['web'], []]);
  expect(error.next).toEqual(['paddock --home /lab start db web']);
  expect(error.message.split('\n')).toEqual([error.failures[0].message, error.failures[2].message]);
});

test("a library error includes the failed program's stderr", () => {
  const failures = [failure('command_failed', { command: { name: 'qemu-img', stderr: 'Input/output error\n' } })];
  const described = failedOutcomeJson({ kind: 'failed', failures, report: null }, { file: null, home: null });
  expect(new PaddockError(described).message).toContain('Input/output error');
});

test.each([
  ['pending', 'machines'],
  ['complete', undefined],
])('an interruption promises running VMs only before a stop: %s', async (state, leaves) => {
  const steps = [{ node: 'db', kind: 'stop_vm', state }];
  const report = { operationId: null, status: 'cancelled', nodes: [], steps, retained: [], failures: [] };
  const invocation = { commandOptions: { file: null, home: '/lab' }, arguments: ['before'], options: {} };
  const { failures } = await operationOutcome('snapshot restore', report, invocation);
  expect(failures.map((each) => [each.reason, each.leaves])).toEqual([['interrupted', leaves]]);
});
