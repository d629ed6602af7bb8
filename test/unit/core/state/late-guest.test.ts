import { expect, test } from 'vitest';
import { shutdownTimeoutPolicy } from '../../../../src/core/state/disks.ts';
import { converged, dataDisk, buildLab, buildNode } from '../plan/model-lab.ts';

function recordWith(disk) {
  const node = buildNode('meta', 10, { spec: { disks: [{ ...dataDisk, ...disk }] } });
  const record = converged(buildLab([node])).nodes['meta'];
  return record;
}

const asked = (command, ...options) => ({
  command,
  asked: { whole: false, options },
});

test.each([
  [asked('stop'), 'keep_running', 'keep_running'],
  [asked('restart'), 'keep_running', 'keep_running'],
  [asked('resize'), 'keep_running', 'keep_running'],
  [asked('recreate'), 'keep_running', 'ended'],
  [asked('destroy'), 'keep_running', 'ended'],
  [asked('destroy', '--delete-persistent'), 'ended', 'ended'],
  [asked('purge'), 'ended', 'ended'],
])('%j: %s with a persistent disk, %s without', (operation, kept, other) => {
  expect([
    shutdownTimeoutPolicy(operation, recordWith({ persistent: true })),
    shutdownTimeoutPolicy(operation, recordWith({ persistent: false })),
  ]).toEqual([kept, other]);
});
