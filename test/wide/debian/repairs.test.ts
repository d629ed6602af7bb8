// Commands that users give a fresh Debian node: the repairs that `disk_not_mounted` suggests, and a playbook's timers.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/images/debian-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { packageSourceUserData, startPackageProxy } from '../../lab/packages/package-proxy.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

/** The package would rebuild the initramfs, which takes minutes under emulation. */
const userData = `${packageSourceUserData}bootcmd:
  - echo update_initramfs=no >/etc/initramfs-tools/update-initramfs.conf
  - dpkg --purge xfsprogs
`;

const manifest = (proxy: string) => `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 768MiB, vm_disk: 8GiB, vm_proxy: "${proxy}" }
  hosts:
    10.10.10.10: { nodename: db, vm_user_data: user-data.yml, vm_disks: [{ path: /data, size: 1GiB, fs: xfs }] }
`;

/** Overwrites the first free space header. */
const corrupt = `device=$(findmnt -no SOURCE /data); umount /data
dd if=/dev/zero of=$device bs=512 seek=1 count=1 conv=fsync`;

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }
  let lab: Lab;
  let proxy: Awaited<ReturnType<typeof startPackageProxy>> | undefined;
  const inGuest = (script: string) => lab.guest('db', script, rootShell);

  beforeAll(async () => {
    lab = openLab({ manifest: '', cache: prepareDebianImage(), isolateNetwork: true }).with({ timeoutMs: 30 * 60_000 });
    proxy = await startPackageProxy(lab, ['xfsprogs']);
    writeFileSync(join(lab.folder, 'user-data.yml'), userData);
    writeFileSync(lab.manifest, manifest(proxy.url));
  }, 60 * 60_000);
  afterAll(() => {
    proxy?.close();
    return lab.close();
  });

  /** Pastes the commands that a failed `up` suggests into a shell. Returns the error's message. */
  async function failAndRepair(): Promise<string> {
    const { reason, message, next } = await lab.json('up', { exit: 4 });
    expect([reason, next.length], message).toEqual(['disk_not_mounted', 2]);
    for (const line of next) await lab.check([], { under: ['sh', '-c', line.replace(/^paddock /u, '"$@" '), 'sh'] });
    return message;
  }

  test('a guest without mkfs.xfs gets XFS from the suggested commands', { timeout: 60 * 60_000 }, async () => {
    expect(await failAndRepair()).toContain('mkfs.xfs');
    expect(proxy?.served()).toContainEqual(expect.stringMatching(/^xfsprogs_/u));
    expect(await inGuest('findmnt -no FSTYPE /data')).toBe('xfs');
  });

  test.each([
    ['a clean', 'clean', 'sync'],
    ['an unreplayed', 'crashed', 'xfs_io -x -c "shutdown -f" /data'],
  ])('the suggested repair of XFS with %s log keeps its file', async (_log, name, ending) => {
    await inGuest(`echo ${name} >/data/${name}; sync; xfs_freeze -f /data; xfs_freeze -u /data
      touch /data/${name}.last; ${ending}; ${corrupt}`);
    expect(await failAndRepair()).toContain('xfs_repair');
    expect(await inGuest(`cat /data/${name}`)).toBe(name);
  });

  test('the periodic jobs are disabled, and can be enabled', async () => {
    const timers = ['fstrim', 'apt-daily', 'apt-daily-upgrade', 'dpkg-db-backup', 'e2scrub_all'];
    const units = timers.map((name) => `${name}.timer`).join(' ');
    const states = async () => (await inGuest(`systemctl is-enabled ${units} || :`)).split('\n');
    expect(await states()).toEqual(timers.map(() => 'disabled'));
    await inGuest(`systemctl enable ${units}`);
    expect(await states()).toEqual(timers.map(() => 'enabled'));
  });
});
