import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkImageLock } from '../../../src/backends/qemu/process/observe.ts';
import { exportImage, restoreSnapshot, takeSnapshot } from '../../../src/backends/qemu/storage/snapshots.ts';
import { inspectImage, setBackingFile } from '../../../src/backends/qemu/storage/volumes.ts';
import { darwin } from '../../../src/host/system/darwin.ts';
import { useDarwinTools } from '../../fakes/darwin-host.ts';
import { backendContract } from '../../contract/backends/hypervisor/backend-suite.ts';
import { createBackendFixture, must, runningStep } from '../../contract/backends/hypervisor/fixture.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { isRelease } from '../../setup/sampling.ts';

const createFixture = () => createBackendFixture({ platform: 'darwin', processes: darwin.createProcesses() });

useDarwinTools();

withRealQemu(() => {
  if (isRelease) backendContract('macOS adapter and the real', createFixture);

  test('qemu-img changes an image only while no VM has locked it', async () => {
    const { host, target, hypervisor, folder, launch, cleanUp } = createFixture();
    onTestFinished(cleanUp);
    const file = target.rootDisk;
    const tools = { ...host, qemuImg: 'qemu-img' };
    const withoutLsof = { ...tools, processes: { ...host.processes, readFileLocks: () => () => 'unknown' as const } };
    const restore = { file, snapshot: 'online', sizeBytes: 2 ** 31 };
    const running = { ...target, process: must(await launch()) };
    expect(await checkImageLock(file, { ...tools, qemuImg: null })).toBe('held');
    expect(await checkImageLock(file, withoutLsof)).toBe('held');
    must(await takeSnapshot({ target: running, file, snapshot: 'online' }, host));
    expect(await restoreSnapshot(restore, host)).toMatchObject({ failures: [{ reason: 'command_failed' }] });

    must(await hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), running));
    expect(await checkImageLock(file, tools)).toBe('free');
    must(await restoreSnapshot(restore, host));
    const to = join(folder, 'export.qcow2');
    const { signal } = new AbortController();
    must(await exportImage({ file, to, snapshot: null, format: 'qcow2', signal, onBegin: () => undefined }, host));
    expect(must(await inspectImage(to, host)).virtualSizeBytes).toBe(2 ** 31);
    must(await setBackingFile({ file, base: to }, host));
  });
});
