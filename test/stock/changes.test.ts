/** @module-tag root */
import { onTestFinished, test } from 'vitest';
import { expectNoChangesAtRest } from '../lab/guest/changes.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';

const manifest = `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [], vm_boot_timeout: 30m }
  hosts: { meta: { ansible_host: 10.10.10.10 } }
`;

test('a stock guest at rest has no changes', { timeout: 90 * 60_000 }, async () => {
  const lab = await openStockLab({ manifest });
  onTestFinished(() => lab.close());
  await lab.check('up');
  await expectNoChangesAtRest(lab);
});
