import { expect, test } from 'vitest';
import { exitHint } from '../../../../src/core/guest/session.ts';
import { sshEndpoint } from '../../../../src/engine/runtime/context.ts';

test.each([
  ['hvf', 'arm64', 132, true],
  ['hvf', 'arm64', 1, false],
  ['hvf', 'amd64', 132, false],
  ['kvm', 'arm64', 132, false],
])('under %s on %s, status %i suggests arm64.nosme: %s', (accelerator, arch, status, expected) => {
  const record = {
    sshPort: 2222,
    spec: { shares: [] },
    labSettings: { envelope: {} },
    guestSetup: { outputs: {} },
    machine: { accelerator, arch },
  };
  const guest = sshEndpoint(record).value;
  expect(exitHint(status, guest)?.includes('arm64.nosme') ?? false).toBe(expected);
});
