import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const step = { name: 'harden', sudo: true, run: 'echo Defaults requiretty >>/etc/sudoers' };
const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [], vm_provision: [step] };
const manifest = JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'a' } } } });

withRealQemu(() => {
  test('a step that sets requiretty leaves only the checkpoint before it', { timeout: 900_000 }, async () => {
    const cache = temporaryDirectory('paddock-cache-');
    copyMiniImages(prepareMiniImage(), cache);
    const lab = openLab({ manifest, cache }).with({ timeoutMs: 600_000 });
    onTestFinished(() => lab.close());
    const { stdout, stderr } = await lab.check('up --cache --json');
    expect(JSON.parse(stdout).cache).toMatchObject({
      saved: null,
      notSaved: 'guest_modified',
      checkpoints: [{ steps: 0 }],
    });
    expect(stderr).toMatch(/a copy of a could not start.*tty/u);
  });
});
