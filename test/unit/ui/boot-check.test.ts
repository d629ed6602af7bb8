import { expect, test } from 'vitest';
import { describeFailure } from '../../../src/core/errors/catalog.ts';
import { bootOutcome } from '../../../src/operations/host/doctor-view.ts';

function outcomeOf(statuses) {
  return bootOutcome(
    {
      passed: false,
      version: '0.0.0-test',
      host: { platform: 'linux', kernel: '6.1', arch: 'amd64', node: '20.19.0' },
      doctor: { ready: true, findings: [] },
      image: { name: 'u24', digest: null },
      guest: null,
      steps: Object.entries(statuses).map(([name, status]) => ({
        name,
        status,
        durationMs: 1,
        detail: '',
        problems: [],
        warnings: [],
      })),
      console: [],
    },
    {},
  );
}

test.each([
  [{ boot: 'passed', resize: 'failed', purge: 'passed' }, 'u24 failed at: resize.', 'nothing'],
  [{ boot: 'failed', resize: 'skipped', purge: 'failed' }, 'u24 failed at: boot, purge.', 'known'],
])('doctor --boot names the failed steps of %j, and says whether its lab remains', (statuses, text, left) => {
  const { failures, report } = outcomeOf(statuses);
  expect(failures.map((each) => describeFailure(each))).toMatchObject([
    { reason: 'boot_check_failed', message: expect.stringContaining(text), left },
  ]);
  expect(report).toMatchObject({ status: 'error', json: { passed: false } });
});

test('doctor --boot blames no step for an interruption', () => {
  expect(outcomeOf({ boot: 'skipped', purge: 'passed' })).toMatchObject({ failures: [{ reason: 'interrupted' }] });
});
