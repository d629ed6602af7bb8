// test/unit/core/guest/boot-console.test.ts has the states that need GRUB, initramfs-tools or systemd.
import { expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { expectFailedBoot } from '../../lab/guest/failed-boot.ts';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

function openOwnLab() {
  const cache = temporaryDirectory('paddock-boot-');
  copyMiniImages(prepareMiniImage(), cache);
  const lab = openLab({ manifest: oneNode, cache }).with({ timeoutMs: 8 * 60_000 });
  onTestFinished(() => lab.close());
  return lab;
}

withRealQemu(() => {
  test('a root file system that does not mount stops in the initramfs', async () => {
    const lab = openOwnLab();
    await lab.check('up');
    // This deletes the root's entry in the partition table.
    await lab.guest('meta', 'dd if=/dev/zero of=/dev/vda bs=1 seek=462 count=16 conv=fsync', rootShell);
    const { next } = await expectFailedBoot(lab, 'restart', /^mini: no disk/u);
    expect(next).toContain('paddock console meta');
  });
});
