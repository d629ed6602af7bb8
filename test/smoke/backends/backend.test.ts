import { expect, test } from 'vitest';
import { checkImageLock } from '../../../src/backends/qemu/process/observe.ts';
import { createBackendFixture, launched, must, runningStep } from '../../contract/backends/hypervisor/fixture.ts';
import { shareContract } from '../../contract/backends/hypervisor/port-suite.ts';
import { resizeContract } from '../../contract/backends/hypervisor/resize-suite.ts';
import { backendContract } from '../../contract/backends/hypervisor/backend-suite.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

withRealQemu(() => {
  backendContract('real', createBackendFixture);
  resizeContract('real', createBackendFixture);
  shareContract('real QEMU', createBackendFixture);

  test('detects the disk lock of a running QEMU', async () => {
    const bench = createBackendFixture();
    try {
      const tools = { ...bench.host, qemuImg: must(await bench.hypervisor.features('amd64')).qemuImg };
      const identity = must(await bench.launch());
      expect(await checkImageLock(bench.target.rootDisk, tools)).toBe('held');
      const other = { ...bench.target, uuid: '00000000-0000-4000-8000-00000000abcd' as typeof bench.uuid };
      const elsewhere = {
        ...other,
        sockets: {
          monitor: '/nonexistent/m',
          probe: '/nonexistent/p',
          console: '/nonexistent/c',
          lock: '/nonexistent/l',
        },
      };
      const evidence = await bench.hypervisor.observe(elsewhere);
      expect(evidence).toMatchObject({ kind: 'unknown', why: 'conflicting_evidence' });
      must(
        await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), {
          ...bench.target,
          process: identity,
        }),
      );
      expect(await checkImageLock(bench.target.rootDisk, tools)).toBe('free');
    } finally {
      bench.cleanUp();
    }
  });

  test('counts the time since the firmware has read the disk, but not for a paused guest', async () => {
    const bench = createBackendFixture();
    try {
      const target = await launched(bench);
      expect(await bench.hypervisor.diskIdleMs(target)).toBe(0);
      must(await bench.hypervisor.cont(runningStep({ kind: 'start_vm' }), target));
      await expect.poll(() => bench.hypervisor.diskIdleMs(target), { timeout: 60_000 }).toBeGreaterThan(300);
      must(await bench.hypervisor.pause(runningStep({ kind: 'start_vm' }), target));
      expect(await bench.hypervisor.diskIdleMs(target)).toBe(0);
    } finally {
      bench.cleanUp();
    }
  });

  test('QEMU itself refuses a second VM on the same disk', async () => {
    const bench = createBackendFixture();
    try {
      must(await bench.launch());
      const spec = await bench.spec();
      const sockets = {
        monitor: `${bench.folder}/t/m`,
        probe: `${bench.folder}/t/p`,
        console: `${bench.folder}/t/c`,
        lock: `${bench.folder}/t/l`,
      };
      const second = await bench.launch({ ...spec, sockets });
      expect(second).toMatchObject({ failures: [{ reason: 'qemu_exited' }] });
      expect(JSON.stringify(second)).toContain('Failed to get');
    } finally {
      bench.cleanUp();
    }
  });
});
