import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

withRealQemu(() => {
  test("the source's clock gets back the time that clones and saves have paused it for", async () => {
    const lab = openLab({ manifest: oneNode });
    onTestFinished(() => lab.close());
    // The uptime omits a pause and ignores a step, so the apparent time of the boot moves by the steps alone.
    const sample = async () => {
      const sentMs = Date.now();
      const text = await lab.guest('meta', 'cat /proc/uptime; busybox adjtimex');
      const field = (name) => Number(new RegExp(`tv_${name}: *(\\d+)`, 'u').exec(text)[1]);
      const guestMs = field('sec') * 1000 + field('usec') / 1000;
      return {
        bootMs: guestMs - Number.parseFloat(text) * 1000,
        minLagMs: sentMs - guestMs,
        maxLagMs: Date.now() - guestMs,
      };
    };
    await lab.check('up');
    const before = await sample();
    for (const command of ['clone copy', 'snapshot save a', 'snapshot save b']) await lab.check(command);
    const after = await sample();
    expect(after.bootMs - before.bootMs).toBeGreaterThan(100);
    expect(after.minLagMs - before.maxLagMs).toBeLessThan(1000);
    expect(after.maxLagMs - before.minLagMs).toBeGreaterThan(-1000);
  });
});
