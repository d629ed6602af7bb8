import { beforeEach, expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import type { OperationReport } from '../../../../src/core/report/reports.ts';
import type { Result } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/commands/nodes/apply.ts';
import type { PlannedRequest } from '../../../../src/engine/runtime/ports.ts';
import { type Lab, oneNode, reasonsOf, startedLab, upRequest, valueOf } from '../lab.ts';
import { positionOf } from '../../../fakes/position.ts';

const mib = 2 ** 20;
const base = oneNode.replace('256MiB', '512MiB');
const larger = sized('vm_cpu: 3, vm_mem: 1GiB, vm_disk: 2GiB');

function sized(sizes: string): string {
  return base.replace('vm_cpu: 1, vm_mem: 512MiB, vm_disk: 1GiB', sizes);
}

let fixture: Lab;
beforeEach(async () => {
  fixture = await startedLab(base);
});

function resize(text: string, changes: Partial<PlannedRequest> = {}): Promise<Result<OperationReport>> {
  return converge(fixture.ports, upRequest(text, { command: 'resize', ...changes }));
}

const memoryOfVm = (): number | undefined => [...fixture.host.vms.values()][0]?.memoryBytes;

test('shrinking memory below the needs of a running guest is refused before any change', async () => {
  valueOf(await resize(larger));
  const before = fixture.store.history.at(-1);
  const less = sized('vm_cpu: 3, vm_mem: 512MiB, vm_disk: 4GiB');
  fixture.host.effects.length = 0;
  // The guest sees 992 MiB, and 64 MiB must stay free after 512 MiB are removed.
  fixture.host.usedMemoryBytes = 417 * mib;
  const refused = await resize(less);
  expect(refused).toMatchObject({
    failures: [{ reason: 'memory_in_use', takenBytes: 512 * mib, usedBytes: 417 * mib, availableBytes: 575 * mib }],
  });
  expect(refused.ok ? [] : refused.failures.flatMap((each) => describeFailure(each).next)).toEqual([
    ['resize', '--restart', 'meta'],
  ]);
  expect([fixture.host.effects, fixture.store.history.at(-1)]).toEqual([['script report meta'], before]);
  fixture.host.usedMemoryBytes -= mib;
  expect(valueOf(await resize(less)).steps.map((step) => step.kind)).toContain('set_memory');
  expect(memoryOfVm()).toBe(512 * mib);
});

test('guest memory use is not queried when the node grows or restarts', async () => {
  valueOf(await resize(larger));
  fixture.host.usedMemoryBytes = 900 * mib;
  valueOf(await resize(sized('vm_cpu: 3, vm_mem: 2GiB, vm_disk: 2GiB')));
  valueOf(await resize(sized('vm_cpu: 3, vm_mem: 512MiB, vm_disk: 2GiB'), { restart: true }));
  expect(fixture.host.effects).not.toContain('script report meta');
  expect(memoryOfVm()).toBe(512 * mib);
});

test('memory is not reduced if the guest is unreachable', async () => {
  valueOf(await resize(larger));
  const before = fixture.store.history.at(-1);
  const late = { reason: 'guest_not_ready', node: 'meta', waitedMs: 0, lastError: 'connection refused' } as const;
  fixture.host.failing.set('script report meta', [late]).set('ready meta', [late]);
  expect(reasonsOf(await resize(sized('vm_cpu: 3, vm_mem: 512MiB, vm_disk: 2GiB')))).toEqual(['guest_not_ready']);
  expect(fixture.store.history.at(-1)).toEqual(before);
});

test('resize waits for a rebooting guest, both before and after changing the VM', async () => {
  valueOf(await resize(larger));
  const booting = { reason: 'guest_not_ready', node: 'meta', waitedMs: null, lastError: 'connection reset' } as const;
  const scripts = ['report', 'online-cpus', 'online-memory'].map((name) => `script ${name} meta`);
  for (const script of scripts) fixture.host.failing.set(script, [booting]);
  fixture.host.effects.length = 0;
  valueOf(await resize(sized('vm_cpu: 4, vm_mem: 512MiB, vm_disk: 2GiB')));
  const waited = (script: string) => fixture.host.effects[positionOf(fixture.host.effects, script) + 1];
  expect(scripts.map(waited)).toEqual(scripts.map(() => 'ready meta'));
  expect(memoryOfVm()).toBe(512 * mib);
});
