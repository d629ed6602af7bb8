import { spawnSync } from 'node:child_process';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type BackendFixture, launched, must, runningStep } from './fixture.ts';
import { hypervisorContract } from './port-suite.ts';
import { vmProcess } from '../../../../src/backends/qemu/process/args.ts';

const gib = 2 ** 30;

/** The contract of the port, and of the files and processes behind it. Shared by the fake and real QEMU. */
export function backendContract(kind: string, make: () => BackendFixture): void {
  hypervisorContract(`${kind} QEMU`, make);

  describe(`the backend with the ${kind} QEMU`, () => {
    let bench: BackendFixture;
    beforeEach(() => {
      bench = make();
    });
    afterEach(() => {
      bench.cleanUp();
    });

    test('probes features once and caches them', async () => {
      const features = must(await bench.hypervisor.features('amd64'));
      expect(features.machines[0]).toMatch(/^pc-q35-\d+\.\d+$/);
      expect(features.accelerators).toContain('tcg');
      expect(features.networkUser).toBe(true);
      const remembered = readFileSync(join(bench.host.cache, 'qemu-features-amd64.json'), 'utf8');
      expect(remembered).toContain(features.build);
      expect(must(await bench.hypervisor.features('amd64'))).toEqual(features);
    });

    test('creates a private overlay on its base image, idempotently', async () => {
      const base = join(bench.folder, 'base.qcow2');
      const file = join(bench.folder, 'over.qcow2');
      must(
        await bench.hypervisor.createDisk(runningStep({ kind: 'create_data_disk' }), { file: base, sizeBytes: gib }),
      );
      const overlay = { file, base, sizeBytes: 2 * gib };
      const create = () => bench.hypervisor.createOverlay(runningStep({ kind: 'create_root_disk' }), overlay);
      const created = must(await create());
      expect(created).toEqual({ virtualSizeBytes: 2 * gib });
      const facts = must(await bench.hypervisor.inspectImage(file));
      expect(facts).toMatchObject({ format: 'qcow2', backingFile: base, virtualSizeBytes: 2 * gib, corrupt: false });
      expect(statSync(file).mode & 0o777).toBe(0o600);
      const inode = statSync(file).ino;
      expect(must(await create())).toEqual(created);
      expect(statSync(file).ino).toBe(inode);
    });

    test('disk creation never overwrites a file and tolerates crash leftovers', async () => {
      const file = join(bench.folder, 'data.qcow2');
      const create = (sizeBytes: number) =>
        bench.hypervisor.createDisk(runningStep({ kind: 'create_data_disk' }), { file, sizeBytes });
      writeFileSync(`${file}.new`, 'half a disk');
      must(await create(gib));
      expect(() => statSync(`${file}.new`)).toThrow('ENOENT');
      expect(await create(2 * gib)).toMatchObject({ failures: [{ reason: 'disk_in_the_way', file }] });
      writeFileSync(file, 'somebody wrote this');
      expect(await create(gib)).toMatchObject({ failures: [{ reason: 'disk_in_the_way' }] });
      expect(readFileSync(file, 'utf8')).toBe('somebody wrote this');
    });

    test('creates private files under any umask', async () => {
      const before = process.umask(0);
      try {
        await launched(bench);
      } finally {
        process.umask(before);
      }
      for (const file of ['qemu.log', 'serial.log', 'root.qcow2']) {
        expect(statSync(join(bench.folder, file)).mode & 0o777, file).toBe(0o600);
      }
      expect(statSync(join(bench.folder, 's')).mode & 0o777).toBe(0o700);
    });

    test('a second launch leaves the first VM alone', async () => {
      const target = await launched(bench);
      const second = await bench.launch(await bench.spec());
      expect(second).toMatchObject({ failures: [{ reason: 'identity_mismatch' }] });
      expect(await bench.hypervisor.observe(target)).toMatchObject({ kind: 'running', pid: target.process?.pid });
    });

    test('a duplicate QEMU exits before it replaces a socket of the first', async () => {
      const spec = await bench.spec();
      const target = { ...bench.target, process: must(await bench.launch(spec)) };
      const { executable, argv } = vmProcess(spec);
      const second = spawnSync(executable, [...argv], { encoding: 'utf8', timeout: 20_000 });
      expect(second).toMatchObject({ status: 1, stderr: expect.stringContaining('Cannot lock pid file') as string });
      expect(await bench.hypervisor.observe(target)).toMatchObject({ kind: 'running', qmp: 'ours' });
      expect(must(await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), target))).toEqual({
        how: 'quit',
      });
    });

    test('reports a killed QEMU as gone and detects a reused pid', async () => {
      const target = await launched(bench);
      const identity = target.process;
      if (identity === null) throw new Error('no identity');
      process.kill(identity.pid, 'SIGKILL');
      await expect.poll(async () => (await bench.hypervisor.observe(target)).kind).toBe('not_running');
      const self = bench.host.processes.self();
      const reused = { ...target, process: { ...identity, pid: self.pid } };
      expect(await bench.hypervisor.observe(reused)).toMatchObject({ kind: 'not_running', process: 'reused' });
      const stopped = await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), reused);
      expect(must(stopped)).toEqual({ how: 'already_gone' });
    });

    test.each([
      ['killed', 'SIGKILL'],
      ['by_signal', 'SIGTERM'],
      ['by_monitor', null],
    ] as const)('determines how a VM exited from its remaining files: %s', async (kind, signal) => {
      // Log output from an earlier launch must be ignored.
      must(
        await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), {
          ...bench.target,
          process: must(await bench.launch()),
        }),
      );
      const target = await launched(bench);
      if (signal !== null) process.kill(target.process?.pid ?? 0, signal);
      else must(await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), target));
      await expect.poll(async () => (await bench.hypervisor.observe(target)).kind).toBe('not_running');
      const logFile = join(bench.folder, 'qemu.log');
      expect(bench.hypervisor.readExitCause({ logFile, sockets: target.sockets })).toMatchObject({ kind });
    });

    test('reports a missing executable', async () => {
      const spec = await bench.spec();
      const launch = await bench.launch({ ...spec, features: { ...spec.features, emulator: '/nonexistent/qemu' } });
      expect(launch).toMatchObject({ failures: [{ reason: 'qemu_exited', command: { stderr: 'ENOENT' } }] });
    });
  });
}
