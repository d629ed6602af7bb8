import { afterEach, beforeEach, expect, test } from 'vitest';
import type { VmTarget } from '../../../../src/ports/backend.ts';
import { type FakeQemu, installFakeQemu } from '../../../fakes/install-fake-qemu.ts';
import { type BackendFixture, createBackendFixture, impatient, must, runningStep } from './fixture.ts';
import { grow, resizeContract, plug, launchWithHeadroom } from './resize-suite.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const gib = 2 ** 30;
let fake: FakeQemu;
let bench: BackendFixture;
let target: VmTarget;

beforeEach(async () => {
  fake = installFakeQemu(temporaryDirectory('fake-qemu-'));
  bench = createBackendFixture({ searchPath: fake.folder });
  target = await launchWithHeadroom(bench);
});

afterEach(() => {
  bench.cleanUp();
});

resizeContract('fake', () =>
  createBackendFixture({ searchPath: installFakeQemu(temporaryDirectory('fake-qemu-')).folder }),
);

const cpus = async (): Promise<number> => must(await bench.hypervisor.inspectVm(target)).cpus;
const set = (memoryBytes: number) =>
  bench.hypervisor.setMemory(runningStep({ kind: 'set_memory', memoryBytes }), target);
const added = (): number => fake.journal().filter((entry) => entry.command === 'device_add').length;

test('if the second of three CPUs is refused, the first stays and a retry adds only the rest', async () => {
  fake.tell({ refuseCpu: 3 });
  expect(await plug(bench, target, 4)).toMatchObject({ failures: [{ reason: 'vm_refused', command: 'device_add' }] });
  expect(await cpus()).toBe(2);
  fake.tell({});
  expect(must(await plug(bench, target, 4))).toEqual({ cpus: 4 });
  // One success, one refusal, and two from the retry.
  expect(added()).toBe(4);
});

test('a CPU accepted before the connection broke is not added again', async () => {
  fake.tell({ resetOn: ['device_add'] });
  expect(await plug(bench, target, 2)).toMatchObject({ failures: [{ reason: 'vm_outcome_unknown' }] });
  expect(await cpus()).toBe(2);
  fake.tell({});
  expect(must(await plug(bench, target, 2))).toEqual({ cpus: 2 });
  expect(added()).toBe(1);
});

releaseTest(
  'fails if an accepted CPU never appears',
  async () => {
    fake.tell({ ignore: ['device_add'] });
    expect(await plug(bench, target, 2)).toMatchObject({
      failures: [{ reason: 'vm_refused', detail: 'the CPU was accepted but did not appear' }],
    });
  },
  30_000,
);

test('reports the actual memory when the guest accepts or releases only part of it', async () => {
  fake.tell({ guestMemory: { most: gib / 4 } });
  expect(must(await set(gib))).toEqual({ memoryBytes: gib / 2 + gib / 4 });
  fake.tell({});
  expect(must(await set(gib))).toEqual({ memoryBytes: gib });
  fake.tell({ guestMemory: { least: gib / 8 } });
  expect(must(await set(gib / 2))).toEqual({ memoryBytes: gib / 2 + gib / 8 });
  fake.tell({});
  // The guest could release the rest now, but only a retry requests it.
  expect(must(await bench.hypervisor.inspectVm(target))).toMatchObject({ memoryBytes: gib / 2 + gib / 8 });
  expect(must(await set(gib / 2))).toEqual({ memoryBytes: gib / 2 });
});

test('never calls block_resize with less than the current size', async () => {
  const growths = (): number => fake.journal().filter((entry) => entry.command === 'block_resize').length;
  expect(must(await grow(bench, gib / 2, target))).toMatchObject({ virtualSizeBytes: gib });
  expect(growths()).toBe(0);
  fake.tell({ ignore: ['block_resize'] });
  expect(must(await grow(bench, 2 * gib, target))).toMatchObject({ virtualSizeBytes: gib });
  expect(growths()).toBe(1);
});

test('never resizes a disk with qemu-img while a VM may be using it', async () => {
  const resizes = (): number => fake.journal().filter((entry) => entry.verb === 'resize').length;
  fake.tell({ silent: ['monitor', 'probe'] });
  // The process exists, so the VM counts as running even though it does not respond.
  const hypervisor = impatient(bench.host);
  expect(await grow({ ...bench, hypervisor }, 2 * gib, target)).toMatchObject({
    failures: [{ reason: 'vm_unreachable' }],
  });
  fake.tell({ identity: { name: 'somebody-else' } });
  expect(await grow(bench, 2 * gib, target)).toMatchObject({ failures: [{ reason: 'evidence_unknown' }] });
  expect(resizes()).toBe(0);
  fake.tell({});
  const stopped = await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), target);
  expect(must(stopped)).toEqual({ how: 'quit' });
  fake.tell({ qemuImg: { resize: { status: 1, stderr: 'no space left on device\n' } } });
  expect(await grow(bench, 2 * gib, target)).toMatchObject({
    failures: [{ reason: 'command_failed', command: { stderr: 'no space left on device' } }],
  });
  fake.tell({});
  expect(must(await grow(bench, 2 * gib, target))).toMatchObject({ virtualSizeBytes: 2 * gib });
});
