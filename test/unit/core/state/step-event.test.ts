import { expect, test } from 'vitest';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { bringUp, lab, oneNode, startedLab, stateRequest, valueOf } from '../../engine/lab.ts';

const told = (it) =>
  (it.store.history.at(-1)?.events ?? []).map(({ node, text }) => `${node ?? 'deployment'}: ${text}`);

test('events describe the lifecycle of a node', async () => {
  const it = await startedLab(oneNode);
  valueOf(await destroy(it.ports, stateRequest()));
  expect(told(it)).toEqual([
    'meta: creation began',
    'meta: data disk made (data)',
    'meta: VM started',
    'meta: guest ready',
    'deployment: up ended: complete',
    'meta: VM stopped',
    'meta: root disk deleted',
    'meta: data disk kept (data)',
    'meta: destroyed',
    'deployment: destroy ended: complete',
  ]);
});

test('every error produces an event with its message', async () => {
  const it = lab();
  it.host.failing.set('launch meta', [{ reason: 'accelerator_unavailable', accelerator: 'kvm', detail: 'no device' }]);
  await bringUp(it, oneNode);
  expect(told(it).slice(-2)).toEqual([
    'meta: start_vm failed: vm_accel = kvm: does not work on this host (no device). Set vm_accel: auto to select a working accelerator',
    'deployment: up ended: error',
  ]);
});
