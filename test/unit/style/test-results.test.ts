import { expect, test } from 'vitest';
import { countResults } from '../../../scripts/lib/test-results.mjs';

const passed = { status: 'passed', tags: [], fullName: 'boots' };
const skipped = { ...passed, status: 'skipped' };

test.each([
  ['a clean run', [passed], 0, { passed: 1, failed: 0, skipped: 0 }],
  ['a failed test', [passed, { ...passed, status: 'failed' }], 1, { passed: 1, failed: 1 }],
  ['an optional skip', [passed, { ...skipped, tags: ['optional'] }], 0, { failed: 0, skipped: 1 }],
  ['an unexpected skip', [passed, skipped], 0, { failed: 1, skipped: 0, unexpectedSkips: ['a.test.ts: boots'] }],
  ['a crashed runner', [passed], 1, { failed: 1 }],
  ['an empty suite', [], 0, { failed: 1 }],
])('verify counts %s', (_name, assertionResults, exitStatus, expected) => {
  expect(countResults({ testResults: [{ name: 'a.test.ts', assertionResults }] }, exitStatus)).toMatchObject(expected);
});
