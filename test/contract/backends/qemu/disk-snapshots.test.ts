import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { createBackendFixture, must, runningStep } from '../hypervisor/fixture.ts';

test('a disk never gets two snapshots of one name, although qemu-img would allow that', async () => {
  const { hypervisor, target } = createBackendFixture();
  const file = target.rootDisk;
  execFileSync('qemu-img', ['create', '-f', 'qcow2', file, '1M']);
  const take = () => hypervisor.takeSnapshot(runningStep({ kind: 'reset_data_disk' }), { file, target, snapshot: 'a' });
  must(await take());
  expect(await take()).toMatchObject({ failures: [{ reason: 'snapshot_exists', file, snapshot: 'a' }] });
  expect(must(await hypervisor.inspectImage(file)).snapshots).toMatchObject([{ name: 'a' }]);
});
