import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type BackendFixture, launched, must, runningStep } from './fixture.ts';

const gib = 2 ** 30;

/** The cases that use only the Hypervisor port, and therefore also apply to the in-memory hypervisor. */
export function hypervisorContract(kind: string, make: () => BackendFixture): void {
  describe(`the Hypervisor port with the ${kind}`, () => {
    let bench: BackendFixture;
    beforeEach(() => {
      bench = make();
    });
    afterEach(() => {
      bench.cleanUp();
    });

    test('creates a disk and an overlay idempotently, and never replaces a different disk', async () => {
      const [base, file] = [join(bench.folder, 'base.qcow2'), join(bench.folder, 'over.qcow2')];
      const createDisk = (sizeBytes: number) =>
        bench.hypervisor.createDisk(runningStep({ kind: 'create_data_disk' }), { file: base, sizeBytes });
      const overlay = { file, base, sizeBytes: 2 * gib };
      for (let twice = 0; twice < 2; twice += 1) {
        expect(must(await createDisk(gib))).toEqual({ virtualSizeBytes: gib });
        must(await bench.hypervisor.createOverlay(runningStep({ kind: 'create_root_disk' }), overlay));
      }
      expect(await createDisk(2 * gib)).toMatchObject({ failures: [{ reason: 'disk_in_the_way', file: base }] });
      expect(must(await bench.hypervisor.inspectImage(base))).toMatchObject({ virtualSizeBytes: gib });
      expect(must(await bench.hypervisor.inspectImage(file))).toMatchObject({ backingFile: base });
    });

    test('launches paused, resumes, inspects and force-stops a VM', async () => {
      expect(await bench.hypervisor.observe(bench.target)).toMatchObject({ kind: 'not_running', why: 'never_started' });
      const target = await launched(bench);
      expect(await bench.hypervisor.observe(target)).toMatchObject({ kind: 'running', paused: true, process: 'ours' });
      for (let twice = 0; twice < 2; twice += 1) {
        must(await bench.hypervisor.cont(runningStep({ kind: 'start_vm' }), target));
      }
      expect(await bench.hypervisor.observe(target)).toMatchObject({ kind: 'running', paused: false, qmp: 'ours' });
      expect(must(await bench.hypervisor.inspectVm(target))).toEqual({
        status: 'running',
        cpus: 1,
        memoryBytes: 2 ** 27,
        stall: null,
      });
      const stop = () => bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), target);
      expect(must(await stop())).toEqual({ how: 'quit' });
      expect(await bench.hypervisor.observe(target)).toMatchObject({ kind: 'not_running', why: 'process_gone' });
      expect(must(await stop())).toEqual({ how: 'already_gone' });
    });

    test('does not wait for a paused VM to shut down', async () => {
      const target = await launched(bench);
      const stopped = await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: false }), target);
      expect(must(stopped)).toEqual({ how: 'quit' });
    });

    test('finds an unrecorded VM process by its arguments and stops it', async () => {
      await launched(bench);
      expect(await bench.hypervisor.observe(bench.target)).toMatchObject({ kind: 'running', process: 'found_by_uuid' });
      const stopped = await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), bench.target);
      expect(must(stopped)).toEqual({ how: 'quit' });
    });

    test('reports an immediate QEMU exit with its last output', async () => {
      const spec = await bench.spec();
      const launch = await bench.launch({
        ...spec,
        rootDisk: spec.rootDisk.replace('root.qcow2', 'gone.qcow2'),
      });
      expect(launch).toMatchObject({
        failures: [{ reason: 'qemu_exited', command: { exitStatus: 1, timedOut: false } }],
      });
      expect(JSON.stringify(launch)).toContain('No such file or directory');
    });
  });
}

/** The contract for virtiofs shares. The fake QEMU has no such device. */
export function shareContract(kind: string, make: () => BackendFixture): void {
  describe(`shares with the ${kind}`, () => {
    let bench: BackendFixture;
    beforeEach(() => {
      bench = make();
    });
    afterEach(() => {
      bench.cleanUp();
    });

    test('a VM starts only while its server listens, and a server accepts only one VM', async () => {
      const { hypervisor, shareServers, folder, target } = bench;
      const socket = join(dirname(target.sockets.monitor), 'vm.fs0');
      const spec = await bench.spec({ shares: [{ transport: 'virtiofs', tag: 'share', socket }] });
      const refused = { failures: [{ reason: 'qemu_exited', command: { stderr: expect.stringContaining('vm.fs0') } }] };
      expect(await bench.launch(spec)).toMatchObject(refused);

      const running = runningStep({ kind: 'start_shares' });
      const server = must(await shareServers.find());
      const share = {
        server,
        socket,
        source: folder,
        readonly: false,
        login: server.asRoot ? null : { uid: 1000, gid: 1000 },
        cache: false,
        logFile: spec.logFile,
      };
      must(await shareServers.launch(running, share));
      try {
        expect(shareServers.served([socket])).toEqual([socket]);
        const process = must(await bench.launch(spec));
        must(await hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), { ...target, process }));
        expect(await bench.launch(spec)).toMatchObject(refused);
      } finally {
        must(await shareServers.stop(running, [socket]));
      }
      expect(shareServers.served([socket])).toEqual([]);
    });
  });
}
