import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { lacksRoot } from '../../lab/lacks-root.ts';
import { expectLifeCycle } from '../../lab/lifecycle/life-cycle.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

withRealQemu(() => {
  if (lacksRoot('install QEMU 10 and switch users')) return;

  test('an ordinary user runs a full life cycle on QEMU 10', { timeout: 900_000 }, async () => {
    const lab = openLab({ manifest: oneNode, ordinaryUser: true, qemu10: true });
    onTestFinished(() => lab.close());
    await expectLifeCycle(lab, async () => {
      const machine = await lab.run(['exec', 'meta', '--', 'cat', '/sys/class/dmi/id/product_version']);
      expect(machine.stdout).toMatch(/^pc-q35-10\./u);
    });
  });
});
