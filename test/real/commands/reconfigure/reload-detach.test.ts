import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildCrashCli } from '../../../crash/crash-build.ts';
import { killReloadUntilLaunch } from '../../../crash/kill-until-launch.ts';
import { rootShell } from '../../../lab/commands.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = (disks: string) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: db
      vm_disks: [{ path: /data/below, size: 32MiB, fs: ext4 }, ${disks}, { name: wal, size: 16MiB, fs: none }]
      vm_shares: [{ host: src, guest: /data/src }]
`;
const original = manifest('{ path: /data, size: 32MiB, fs: ext4 }, { name: osd, size: 16MiB, fs: none }');
const switched = manifest('{ name: other, size: 16MiB, fs: none }');
const remaining = '/root/file /data/below/file /dev/vdc';
const all = `${remaining} /data/file /dev/vdb`;

withRealQemu(() => {
  test('killed reloads detach and reattach disks with unsynced data, above a disk and a share', async () => {
    const lab = openLab({ manifest: original, script: (await buildCrashCli()).path }).with(rootShell);
    onTestFinished(() => lab.close());
    const sums = (files: string) => lab.guest('db', `sha256sum /data/src/file ${files}`);
    const reload = async (text: string) => {
      writeFileSync(lab.manifest, text);
      await killReloadUntilLaunch(lab);
      const { nodes, retained } = await lab.json('reload');
      expect(nodes[0].warnings).toEqual([]);
      await lab.check('plan --exit-code');
      return retained.map(({ path }) => path);
    };
    mkdirSync(join(lab.folder, 'src'));
    writeFileSync(join(lab.folder, 'src/file'), 'shared');
    await lab.check('up');
    await lab.guest('db', `for f in ${all}; do dd if=/dev/urandom of=$f bs=1M count=1; done`);
    const [remainingSums, allSums] = [await sums(remaining), await sums(all)];

    expect(await reload(switched)).toEqual(['osd', '/data']);
    expect(await sums(remaining)).toBe(remainingSums);
    expect(await lab.guest('db', 'ls /data; grep -o "virtio-[^ ]*" /etc/fstab')).toBe('below\nsrc\nvirtio-data-below');

    expect(await reload(original)).toEqual(['other']);
    expect(await sums(all)).toBe(allSums);
  });
});
