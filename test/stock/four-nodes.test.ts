/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { describe, expect, onTestFinished, test } from 'vitest';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';

const fourNodes = `all:
  vars: { vm_image: local-stock }
  hosts:
${[1, 2, 3, 4].map((number) => `    10.10.10.1${number}: { nodename: node-${number} }`).join('\n')}
`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a stock image', { timeout: 90 * 60_000 }, () => {
    test('four nodes come up with the default options', async () => {
      const lab = await openStockLab({ manifest: fourNodes });
      onTestFinished(() => lab.close());
      const { nodes } = await lab.json('up');
      expect(nodes).toMatchObject([1, 2, 3, 4].map((number) => ({ name: `node-${number}`, warnings: [] })));
      expect(await lab.guest('node-1', 'for n in 2 3 4; do ssh node-$n hostname; done')).toBe(
        'node-2\nnode-3\nnode-4\n',
      );
    });
  });
});
