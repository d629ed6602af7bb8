import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseGuestCheck, routineCheckScript } from '../../../src/core/guest/check.ts';
import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { openRoot, readScripts } from './guest-root.ts';

const uuids = ['0b9c1c7e-1111-4222-8333-444455556666', '0b9c1c7e-1111-4222-8333-777788889999'] as const;

/** A directory that simulates a guest. Its disks are plain files. */
function openGuest({ fstab = '', root: rootArgument = '/dev/vda' }) {
  const { root, write } = openRoot();
  const env = { HOME: root, PATH: `${root}/bin:${process.env['PATH']}:/usr/sbin:/sbin` };
  const inRoot = (text: string) =>
    text.replaceAll(/\/(?:etc\/|var\/|run\/|dev\/vd|proc\/cmdline|sbin\/mount)/gu, `${root}$&`);
  const run = (args: readonly string[], input = '') =>
    execFileSync('sh', args, { env, input, encoding: 'utf8', timeout: 60_000 }).replaceAll(root, '');
  write('etc/fstab', `${fstab}\n`);
  write('etc/passwd', '');
  write('proc/cmdline', `BOOT_IMAGE=/vmlinuz root=${rootArgument} ro\n`);
  write('var/lib/cloud/data/instance-id', 'id\n');
  return {
    write,
    format(name: string, label: string, uuid: string) {
      write(`dev/${name}`, '');
      execFileSync('mkfs.ext4', ['-qF', '-L', label, '-U', uuid, join(root, 'dev', name), '2M'], {
        env,
        stdio: 'pipe',
      });
    },
    /** Returns each ID that the disks stage warns about, with its devices. */
    warnings() {
      rmSync(join(root, 'work'), { recursive: true, force: true });
      write('work/script', inRoot(readScripts(...guestScripts['set-up'])));
      const output = run(
        [join(root, 'work/script')],
        'paddock-set-up 1\nuuid u\nspec-hash h\nuser dba\nstage disks d\n',
      );
      const found = Array.from(
        output.matchAll(/^warning disks (.*) is on .*\((.*)\)/gmu),
        ([, id, on]) => `${id}: ${on}`,
      );
      expect(output).toContain(`done disks ${found.length === 0 ? 'ok' : 'limited'} d`);
      return found;
    },
    check: () => parseGuestCheck(run(['-c', inRoot(routineCheckScript)])),
  };
}

describe.skipIf(process.platform !== 'linux')('a label or UUID on two disks', () => {
  it.each([
    [{ fstab: 'LABEL=rootfs / ext4 defaults 0 1' }, 'LABEL=rootfs'],
    [{ fstab: '  LABEL="rootfs"\t/boot ext4 defaults 0 2' }, 'LABEL=rootfs'],
    [{ fstab: '/dev/disk/by-label/rootfs / ext4 defaults 0 1' }, 'LABEL=rootfs'],
    [{ root: `UUID=${uuids[0]}` }, `UUID=${uuids[0]}`],
    [{ root: 'LABEL=rootfs', fstab: 'LABEL=rootfs / ext4 defaults 0 1' }, 'LABEL=rootfs'],
  ])('is a warning with %j, until the other disk changes', (mounts, id) => {
    const guest = openGuest(mounts);
    for (const name of ['vda', 'vdc']) guest.format(name, 'rootfs', uuids[0]);
    guest.write('dev/vdb', '');
    expect(guest.warnings()).toEqual([`${id}: /dev/vda /dev/vdc`]);
    guest.format('vdc', 'rootfs2', uuids[1]);
    expect(guest.warnings()).toEqual([]);
  });

  it('is found with a space in the label', () => {
    const guest = openGuest({ fstab: 'LABEL=my\\040root / ext4 defaults 0 1' });
    for (const [index, name] of ['vda', 'vdb'].entries()) guest.format(name, 'my root', uuids[index]);
    expect(guest.warnings()).toEqual(['LABEL=my root: /dev/vda /dev/vdb']);
  });

  it('is no warning if the guest does not mount by it', () => {
    const guest = openGuest({ fstab: `# LABEL=rootfs / ext4 defaults 0 1\nUUID=${uuids[0]} / ext4 defaults 0 1` });
    for (const [index, name] of ['vda', 'vdb'].entries()) guest.format(name, 'rootfs', uuids[index]);
    expect(guest.warnings()).toEqual([]);
  });

  it.each([
    ['members of one volume', 'UUID=a UUID_SUB=2', []],
    ['a copy of a member', 'UUID=a UUID_SUB=1', ['LABEL=pool: /dev/vda /dev/vdb']],
    ['another volume', 'UUID=b UUID_SUB=2', ['LABEL=pool: /dev/vda /dev/vdb']],
  ])('is judged correctly for btrfs: %s', (_, second, expected) => {
    const guest = openGuest({ fstab: 'LABEL=pool /pool btrfs defaults 0 0' });
    const devices = `DEVNAME=/dev/vda LABEL=pool UUID=a UUID_SUB=1 '' DEVNAME=/dev/vdb LABEL=pool ${second}`;
    guest.write('bin/blkid', `#!/bin/sh\nprintf '%s\\n' ${devices}\n`);
    expect(guest.warnings()).toEqual(expected);
  });

  it.each([
    ['label', 'rootfs', 2, true],
    ['partuuid', uuids[0], 2, true],
    ['label', 'rootfs', 1, undefined],
    ['label', 'data', 2, undefined],
  ])('is noticed without root from the link by-%s/%s with %i devices: %s', (kind, value, count, expected) => {
    const guest = openGuest({ fstab: 'LABEL=rootfs /data ext4 defaults 0 2', root: `PARTUUID=${uuids[0]}` });
    for (let minor = 0; minor < count; minor += 1)
      guest.write(`run/udev/links/disk\\x2fby-${kind}\\x2f${value}/b254:${minor}`, '');
    expect(guest.check().hasRepeatedDiskId).toBe(expected);
  });
});
