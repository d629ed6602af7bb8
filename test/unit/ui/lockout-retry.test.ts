import { expect, test } from 'vitest';
import { retryCommands } from '../../../src/ui/outcomes.ts';

test.each([
  [{ cause: 'login_key', user: 'dba' }, []],
  [undefined, [['snapshot', 'restore', 'old']]],
])('after a restore with the lock-out %j, the retry is %j', (lockout, commands) => {
  const report = { status: 'error', failures: [{ node: 'a', failure: { reason: 'guest_not_ready', lockout } }] };
  expect(retryCommands('snapshot restore', report, { arguments: ['old'], options: {} })).toEqual(commands);
});
