// The library starts a lab from the directory of another.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';
import { openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: dev }
`;

withRealQemu(() => {
  test('fromLab accepts a lab directory', async () => {
    const source = openLab({ manifest });
    onTestFinished(() => source.close());
    await source.check('up');
    await source.guest('dev', 'echo kept >note');
    const library = createRequire(import.meta.url)(join(checkout, 'dist/library.cjs'));
    const env = { ...source.env, PADDOCK_HOME: undefined };
    const copy = await library.openLab({ manifest, home: join(source.folder, 'copy'), env });
    await expect(copy.up({ fromLab: join(source.folder, 'missing') })).rejects.toMatchObject({
      reason: 'source_differs',
    });
    expect((await copy.up({ fromLab: source.home })).nodes).toMatchObject([{ action: 'created' }]);
    expect((await copy.node('dev').exec(['cat', 'note'])).stdout).toBe('kept\n');
  });
});
