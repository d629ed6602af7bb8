import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { VmTarget } from '../../../../src/ports/backend.ts';
import { type BackendFixture, must, runningStep } from './fixture.ts';

const gib = 2 ** 30;

/** Launches a VM with one CPU and a maximum of four. */
export async function launchWithHeadroom(bench: BackendFixture): Promise<VmTarget> {
  const room = { maxCpus: 4, memoryBytes: gib / 2, hotplugMemoryBytes: gib };
  return { ...bench.target, process: must(await bench.launch(await bench.spec(room))) };
}

export function plug(bench: BackendFixture, target: VmTarget, cpus: number) {
  return bench.hypervisor.plugCpus(runningStep({ kind: 'plug_cpus', cpus }), target);
}

export function grow(bench: BackendFixture, sizeBytes: number, target = bench.target) {
  return bench.hypervisor.growDisk(runningStep({ kind: 'grow_root_disk', sizeBytes }), {
    file: target.rootDisk,
    target,
  });
}

/** The contract for growing VMs and disks, shared by the in-memory hypervisor and the fake and real QEMU. */
export function resizeContract(kind: string, make: () => BackendFixture): void {
  describe(`resizing with the ${kind} QEMU`, () => {
    let bench: BackendFixture;
    beforeEach(() => {
      bench = make();
    });
    afterEach(() => {
      bench.cleanUp();
    });

    test('adds CPUs up to the requested count, idempotently', async () => {
      const target = await launchWithHeadroom(bench);
      const { pid } = target.process ?? { pid: 0 };
      expect(must(await plug(bench, target, 3))).toEqual({ cpus: 3 });
      expect(must(await plug(bench, target, 3))).toEqual({ cpus: 3 });
      expect(must(await bench.hypervisor.inspectVm(target))).toMatchObject({ cpus: 3 });
      expect(await plug(bench, target, 5)).toMatchObject({
        failures: [{ reason: 'vm_refused', command: 'device_add' }],
      });
      expect(must(await bench.hypervisor.inspectVm(target))).toMatchObject({ cpus: 4 });
      // CPUs beyond the requested count are not removed.
      expect(must(await plug(bench, target, 2))).toEqual({ cpus: 4 });
      expect(await bench.hypervisor.observe(target)).toMatchObject({ kind: 'running', pid });
    });

    test('refuses memory beyond the headroom or below the boot size', async () => {
      const target = await launchWithHeadroom(bench);
      const set = (memoryBytes: number) =>
        bench.hypervisor.setMemory(runningStep({ kind: 'set_memory', memoryBytes }), target);
      expect(must(await set(gib / 2))).toEqual({ memoryBytes: gib / 2 });
      expect(await set(gib / 4)).toMatchObject({ failures: [{ reason: 'vm_refused' }] });
      expect(await set(4 * gib)).toMatchObject({ failures: [{ reason: 'vm_refused', command: 'qom-set' }] });
      expect(must(await bench.hypervisor.inspectVm(target))).toMatchObject({ memoryBytes: gib / 2 });
    });

    test('grows an attached disk in place and never shrinks it', async () => {
      const target = await launchWithHeadroom(bench);
      const inode = bench.fileId(bench.target.rootDisk);
      expect(must(await grow(bench, 2 * gib, target))).toMatchObject({ virtualSizeBytes: 2 * gib });
      expect(must(await grow(bench, gib, target))).toMatchObject({ virtualSizeBytes: 2 * gib });
      expect(must(await bench.hypervisor.inspectImage(target.rootDisk)).virtualSizeBytes).toBe(2 * gib);
      expect(bench.fileId(target.rootDisk)).toBe(inode);
    });

    test('grows an offline disk in place and never shrinks it', async () => {
      await bench.spec();
      const inode = bench.fileId(bench.target.rootDisk);
      expect(must(await grow(bench, 3 * gib))).toMatchObject({ virtualSizeBytes: 3 * gib });
      expect(must(await grow(bench, gib))).toMatchObject({ virtualSizeBytes: 3 * gib });
      expect(bench.fileId(bench.target.rootDisk)).toBe(inode);
    });
  });
}
