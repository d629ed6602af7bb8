/** @module-tag root */
// Disks that `reload` detaches from a systemd guest. The tests build on each other, because each boot takes minutes.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildCrashCli } from '../../crash/crash-build.ts';
import { killReloadUntilLaunch } from '../../crash/kill-until-launch.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/images/debian-image.ts';
import { assertNoFailedUnit } from '../../lab/guest/failed-units.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeout = 30 * 60_000;
const manifest = (disks: string) => `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 512MiB, vm_disk: 8GiB }
  hosts:
    10.10.10.10:
      nodename: db
      vm_disks: [{ path: /data/below, size: 32MiB, fs: ext4 }, ${disks}]
`;
const complete = manifest(
  '{ path: /data, size: 1GiB, fs: xfs, persistent: true }, { name: osd, size: 16MiB, fs: none }',
);

const detachable = '/data/file /dev/disk/by-id/virtio-osd';
const remaining = '/root/file /data/below/file';
const sum = (files: string) => `sync; echo 3 >/proc/sys/vm/drop_caches; sha256sum ${files}`;
const fill = (files: string) => `for f in ${files}; do dd if=/dev/urandom of=$f bs=1M count=2; done; ${sum(files)}`;

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }

  describe('detached disks under systemd', { timeout }, () => {
    let lab: Lab;
    let detachableSums: string;
    let remainingSums: string;
    const asRoot = (script: string) => lab.guest('db', script, { sudo: true, trim: true });

    async function expectHealthy(retained: readonly string[]) {
      await assertNoFailedUnit(lab, 'db');
      expect(await asRoot(sum(remaining))).toBe(remainingSums);
      expect(await lab.json('status')).toMatchObject({
        retained: retained.map((path) => ({ path })),
        nodes: [{ warnings: [] }],
      });
    }

    async function expectAttached() {
      await expectHealthy([]);
      expect(await asRoot(sum(detachable))).toBe(detachableSums);
    }

    async function expectDetached() {
      await expectHealthy(['osd', '/data']);
      expect(await asRoot('ls /dev/disk/by-id | grep -v paddock; ls /data')).toBe('virtio-data-below\nbelow');
    }

    beforeAll(async () => {
      const { path: script } = await buildCrashCli();
      lab = openLab({ script, manifest: complete, cache: prepareDebianImage(), isolateNetwork: true }).with({
        timeoutMs: timeout,
      });
      await lab.check('up');
      detachableSums = await asRoot(fill(detachable));
      remainingSums = await asRoot(fill(remaining));
      await lab.check('snapshot save attached');
    }, timeout);
    afterAll(() => lab.close());

    test('the boot does not wait for the disks that were detached from a stopped node', async () => {
      await lab.check('stop');
      writeFileSync(lab.manifest, manifest(''));
      await killReloadUntilLaunch(lab);
      await lab.check('reload db');
      await expectDetached();
      const journal = await asRoot('journalctl -b -o cat _PID=1');
      expect.soft(journal).not.toMatch(/virtio\\x2ddata\.device|Dependency failed|Timed out/u);
      expect.soft(journal).toMatch(/Mounted data-below\.mount[^]*Reached target local-fs\.target/u);
      expect(await asRoot('systemctl show -P LoadState data.mount')).toBe('not-found');
      await lab.check('plan --exit-code');
    });

    test('the snapshots from both sides restore', async () => {
      await lab.check('snapshot save detached');
      await lab.check('snapshot restore attached --yes');
      await expectAttached();
      detachableSums = await asRoot(fill(detachable));
      await lab.check('snapshot restore detached --yes');
      await expectDetached();
    });

    test('reload reattaches the disks with their latest data, above the remaining mounts', async () => {
      writeFileSync(lab.manifest, complete);
      await killReloadUntilLaunch(lab);
      await lab.check('reload db');
      await expectAttached();
      await lab.check('plan --exit-code');
    });

    test('the next boot mounts the disks in order', async () => {
      await lab.check('restart');
      await expectAttached();
      expect(await asRoot('grep -o " /data[^ ]*" /proc/mounts | xargs')).toBe('/data /data/below');
    });
  });
});
