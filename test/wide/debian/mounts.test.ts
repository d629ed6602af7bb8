/** @module-tag root */
// Data disks and shares under systemd. The tests build on each other, because each boot takes minutes.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { debianSkipReason, prepareDebianImage } from '../../lab/images/debian-image.ts';
import { assertNoFailedUnit } from '../../lab/guest/failed-units.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeout = 30 * 60_000;
const manifest = (options: string) => `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 512MiB, vm_disk: 8GiB }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_disks: [{ path: /data, size: 1GiB, fs: xfs, options: [${options}] }]
      vm_shares: [{ host: src, guest: /src }]
`;

/**
 * An ordinary service logs the file systems that it finds. Both mounts are held until that service has run, or for a
 * minute. The disk's mount then takes longer than systemd's default timeout. cloud-init is disabled, because it delays
 * services.
 */
const installUnits = `touch /etc/cloud/cloud-init.disabled
cd /etc/systemd/system
cat >app.service <<'END'
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'echo $(findmnt -no FSTYPE -T /data) $(findmnt -no FSTYPE -T /src) | tee -a /data/app.log >/run/app'
END
cat >slow-mount.service <<'END'
[Unit]
DefaultDependencies=no
Before=data.mount src.mount
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=-/usr/bin/timeout 60 sh -c 'until [ -s /run/app ]; do sleep 2; done'
ExecStart=/bin/sh -c 'exec 9>/run/paddock.lock; flock 9; [ -e /skip-hold ] || sleep 100 &'
END
ln -s ../app.service ../slow-mount.service multi-user.target.wants/`;

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }

  describe('mounts under systemd', { timeout }, () => {
    let lab: Lab;
    const asRoot = (script: string) => lab.guest('meta', script, { sudo: true, trim: true });
    const inEffect = async () => (await asRoot('findmnt -no OPTIONS /data')).split(',');
    const warningsOf = async (command: string) => (await lab.json(command)).nodes[0].warnings;

    beforeAll(async () => {
      const options = { manifest: manifest('noatime'), cache: prepareDebianImage(), isolateNetwork: true };
      lab = openLab(options).with({ timeoutMs: timeout });
      mkdirSync(join(lab.folder, 'src'));
      await lab.check('up');
      await asRoot(installUnits);
    }, timeout);
    afterAll(() => lab.close());

    test('mount -o remount changes the options', async () => {
      await asRoot('mount -o remount,ro,noexec /data');
      expect(await inEffect()).toEqual(expect.arrayContaining(['ro', 'noexec', 'noatime']));
      await asRoot('mount -o remount,rw /data; touch /data/writable');
    });

    test('up applies flags at once, and names an option that needs a restart', async () => {
      writeFileSync(lab.manifest, manifest('nodev, logbufs=4'));
      expect(await warningsOf('up')).toEqual([expect.stringMatching(/logbufs=4.*Restart/u)]);
      expect(await inEffect()).toEqual(expect.arrayContaining(['nodev', 'relatime']));
    });

    test('an ordinary service finds a slow disk and a slow share', async () => {
      const warnings = await warningsOf('restart');
      await assertNoFailedUnit(lab, 'meta');
      expect(await asRoot('cat /run/app')).toBe('xfs virtiofs');
      expect(await asRoot('cat /data/app.log')).toBe('xfs virtiofs');
      expect(await inEffect()).toEqual(expect.arrayContaining(['nodev', 'logbufs=4']));
      // On a busy host, the service can need more than that minute to start.
      expect((await asRoot('systemctl show -P After local-fs.target')).split(' ')).toEqual(
        expect.arrayContaining(['data.mount', 'src.mount']),
      );
      expect(warnings).toEqual([]);
    });

    test('the boot survives a missing disk, a missing share and a rejected option', async () => {
      writeFileSync(lab.manifest, manifest('logbufs=99'));
      await lab.check('up');
      await asRoot(`entries=$(sed -n 's|-data /data |-gone /gone |p; s|-0 /src |-7 /lost |p' /etc/fstab)
echo "$entries" >>/etc/fstab; touch /skip-hold`);
      expect(await warningsOf('restart')).toEqual([expect.stringMatching(/without the options logbufs=99.*logbufs/u)]);
      await asRoot('systemctl is-system-running --wait || :');
      expect(await asRoot('journalctl -b -u gone.mount -u lost.mount')).toMatch(
        /mount: \/lost: [^]*Dependency failed for gone/u,
      );
      expect(await asRoot('cat /data/app.log')).toBe('xfs virtiofs\nxfs virtiofs');
    });
  });
});
