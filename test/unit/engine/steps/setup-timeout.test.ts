import { expect, test } from 'vitest';
import { setupTimeoutMs } from '../../../../src/engine/inspect/guests.ts';

test.each(['kvm', 'hvf', 'tcg'])('setup under %s allows for the wait for cloud-init', (accelerator) => {
  const limitMs = (userDataSha256) => setupTimeoutMs({ machine: { accelerator }, spec: { disks: [], userDataSha256 } });
  expect(limitMs('0'.repeat(64)) - limitMs(null)).toBeGreaterThan(120_000);
});
