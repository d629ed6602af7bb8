/** @module-tag root */
// Data disks and shares under systemd. The tests build on each other, because each boot takes minutes.
import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { prepareDebianImage } from '../../lab/images/debian-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';

const timeout = 30 * 60_000;
vi.setConfig({ testTimeout: timeout });

const manifest = (options: string) => `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 768MiB, vm_disk: 8GiB }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_disks: [{ path: /data, size: 1GiB, fs: xfs, options: [${options}] }]
      vm_shares: [{ host: src, guest: /src }]
`;

/** An ordinary service logs the file systems that it finds. cloud-init is disabled, because it delays services. */
const installUnits = `touch /etc/cloud/cloud-init.disabled
cd /etc/systemd/system
cat >app.service <<'END'
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'echo $(findmnt -no FSTYPE -T /data) $(findmnt -no FSTYPE -T /src) >/data/app.log'
END
ln -s ../app.service multi-user.target.wants/`;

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

test('freed space returns to the host', async () => {
  const file = join(lab.home, lab.state().nodes.meta.disks[0].file);
  const allocatedMib = () => (statSync(file).blocks * 512) / 2 ** 20;
  const before = allocatedMib();
  await asRoot('dd if=/dev/urandom of=/data/much bs=1M count=48 2>/dev/null; sync -f /data');
  expect(allocatedMib() - before).toBeGreaterThan(40);
  await asRoot('rm /data/much; sync -f /data; fstrim /data');
  expect(allocatedMib() - before).toBeLessThan(16);
});

test('mount -o remount changes the options', async () => {
  await asRoot('mount -o remount,ro,noexec /data');
  expect(await inEffect()).toEqual(expect.arrayContaining(['ro', 'noexec', 'noatime']));
  await asRoot('mount -o remount,rw /data; touch /data/writable');
});

test.each([
  ['a clean', 'clean', 'sync'],
  ['an unreplayed', 'crashed', 'xfs_io -x -c "shutdown -f" /data'],
])('the suggested repair of XFS with %s log keeps its file', async (_log, name, ending) => {
  // The last command overwrites the first free space header.
  const script = `echo ${name} >/data/${name}; sync; xfs_freeze -f /data; xfs_freeze -u /data
    touch /data/${name}.last; ${ending}; device=$(findmnt -no SOURCE /data); umount /data
    dd if=/dev/zero of=$device bs=512 seek=1 count=1 conv=fsync`;
  await lab.guest('meta', script, rootShell);
  const { reason, message, next } = await lab.json('up', { exit: 4 });
  expect([reason, next.length], message).toEqual(['disk_not_mounted', 2]);
  expect(message).toContain('xfs_repair');
  for (const line of next) await lab.check([], { under: ['sh', '-c', line.replace(/^paddock /u, '"$@" '), 'sh'] });
  expect(await asRoot(`cat /data/${name}`)).toBe(name);
});

test('services wait for the mounts of a boot, which survives a missing disk, a missing share and a rejected option', async () => {
  writeFileSync(lab.manifest, manifest('logbufs=99'));
  await lab.check('up');
  await asRoot(`entries=$(sed -n 's|-data /data |-gone /gone |p; s|-0 /src |-7 /lost |p' /etc/fstab)
echo "$entries" >>/etc/fstab`);
  expect(await warningsOf('restart')).toEqual([expect.stringMatching(/without the options logbufs=99.*logbufs/u)]);
  await asRoot('systemctl is-system-running --wait || :');
  expect(await asRoot('journalctl -b -u gone.mount -u lost.mount')).toMatch(
    /mount: \/lost: [^]*Dependency failed for gone/u,
  );
  expect(await asRoot('cat /data/app.log')).toBe('xfs virtiofs');
  expect((await asRoot('systemctl show -P After local-fs.target')).split(' ')).toEqual(
    expect.arrayContaining(['data.mount', 'src.mount']),
  );
});
