import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { labPaths } from '../../../../src/core/state/paths.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

withRealQemu(() => {
  test('the root disk returns the space of a deleted file to the host', async () => {
    const lab = openLab({ manifest: oneNode });
    onTestFinished(() => lab.close());
    await lab.check('up');
    const rootDisk = join(lab.home, labPaths.rootDisk(lab.state().nodes.meta.folder));
    const allocatedMib = () => (statSync(rootDisk).blocks * 512) / 2 ** 20;
    const before = allocatedMib();
    await lab.guest('meta', 'yes | head -c 50000000 >large; sync');
    expect(allocatedMib() - before).toBeGreaterThan(40);
    await lab.guest('meta', 'rm large; sync');
    await expect.poll(() => allocatedMib() - before).toBeLessThan(10);
  });
});
