import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import {
  type Content,
  damagedExt4,
  ext4,
  fillImage,
  hashFirstBytes,
  foreign,
  hashGuestData,
  unrepairableExt4,
} from '../../lab/disks/disk-contents.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { sendQmp } from '../../lab/qemu/send-qmp.ts';
import { isRelease } from '../../setup/sampling.ts';
import { releaseTest } from '../../setup/tiers.ts';

/** Simulated checker behaviors for disks that are beyond repair. */
const checkers = {
  killed: 'kill -KILL $$',
  denied: 'echo "e2fsck: Permission denied while trying to open $disk"; exit 8',
  // The guest's own sh sets no such limit.
  memory: 'exec busybox sh -c "ulimit -v 2500; exec e2fsck.real \\"\\$@\\"" sh "$@"',
  wordless: 'e2fsck.real "$@" >/dev/null; exit $?',
  statusless: 'e2fsck.real "$@"; exit 1',
  // The device disappears during an otherwise accurate check.
  vanishes: 'e2fsck.real "$@"; status=$?; echo 1 >"/sys/block/${disk#/dev/}/device/../remove"; exit $status',
  ioerror: 'exit 8',
  slow: 'exit 8',
} as const;

type Name = keyof typeof foreign | keyof typeof checkers | 'blank' | 'damaged' | 'dying' | 'hopeless' | 'busy';

const contents: { readonly [N in Name]: Content | null } = {
  ...foreign,
  ...{ killed: damagedExt4, denied: damagedExt4, memory: damagedExt4, wordless: damagedExt4 },
  ...{ statusless: damagedExt4, vanishes: damagedExt4, ioerror: damagedExt4, slow: damagedExt4 },
  ...{ blank: null, damaged: damagedExt4, dying: damagedExt4, hopeless: unrepairableExt4, busy: ext4 },
};
/** One disk of each kind, or all disks in a full run. The loop device tests always cover all of them. */
const few: readonly Name[] = ['lvm', 'features', 'statusless', 'ioerror', 'blank', 'damaged', 'dying', 'busy'];
/** Checking this many disks takes minutes under TCG. */
const limitMs = 20 * 60_000;
const commonDisks: readonly Name[] = ['statusless', 'ioerror', 'slow', 'blank', 'damaged', 'dying', 'hopeless', 'busy'];
/** One VM cannot attach all the disks at once. */
const labs: readonly (readonly [string, readonly Name[]])[] = isRelease
  ? [
      ['foreign disk contents', [...(Object.keys(foreign) as (keyof typeof foreign)[]), ...commonDisks]],
      [
        'checkers that fail',
        [...new Set<Name>([...(Object.keys(checkers) as (keyof typeof checkers)[]), ...commonDisks])],
      ],
    ]
  : [['a disk of each kind', few]];
/** On `dying`, mkfs fails after writing one previously empty block, so the damage remains. */
const isOurs: readonly Name[] = ['blank', 'damaged', 'dying', 'hopeless'];
let names: readonly Name[] = [];
let formatted: readonly Name[] = [];
let left: readonly Name[] = [];

function manifest(damagedMib = 16): string {
  const size = (name: Name) => (name === 'zfs' ? 64 : name === 'damaged' ? damagedMib : 16);
  const disks = names.map((name) => `{ path: /${name}, size: ${size(name)}MiB }`);
  return `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 512MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [${disks.join(', ')}] }
`;
}

/** Both wrappers log the disk and the result. The checker first looks up its simulated behavior. */
const wrapping = `set -e
mkdir -p /etc/checks /usr/local/sbin
mv "$(command -v e2fsck)" /usr/local/sbin/e2fsck.real
echo "$(readlink -f "$(command -v mkfs.ext4)")" >/etc/checks/mkfs
cat >/usr/local/sbin/mkfs.ext4 <<'X'
#!/bin/sh
for disk; do :; done
serial=$(cat "/sys/block/\${disk#/dev/}/serial")
echo "$serial" >>/var/log/formats
[ "$serial" != dying ] || {
  dd if=/dev/zero of="$disk" bs=4096 seek=4095 count=1 conv=notrunc,fsync 2>/dev/null
  echo 'nothing more can be written' >&2
  exit 1
}
exec "$(cat /etc/checks/mkfs)" -t ext4 "$@"
X
cat >/usr/local/sbin/e2fsck <<'X'
#!/bin/sh
for disk; do :; done
check=/etc/checks/$(cat "/sys/block/\${disk#/dev/}/serial")
[ ! -f "$check" ] || . "$check"
exec e2fsck.real "$@"
X
chmod 755 /usr/local/sbin/e2fsck /usr/local/sbin/mkfs.ext4
${Object.entries(checkers)
  .map(([name, body]) => `cat >/etc/checks/${name} <<'X'\n${body}\nX`)
  .join('\n')}
`;

let lab: Lab;
let before: Readonly<Record<string, string>>;
let warnings: readonly string[];

const root = (script: string) => lab.runGuest('meta', script, { sudo: true });

async function report(words: readonly string[]): Promise<readonly string[]> {
  return (await lab.json(words)).nodes.flatMap((node) => node.warnings);
}

/** Fails, because every lab has disks that stay unmounted. */
async function reset(): Promise<readonly string[]> {
  const result = await lab.json('up --reset-corrupt-disks --yes', { exit: 4 });
  expect(result.reason).toBe('disk_not_mounted');
  return result.nodes.flatMap((node) => node.warnings);
}

function image(name: Name): string {
  const resource = lab.state().nodes['meta']?.disks.find(({ disk }) => disk === name);
  return join(lab.home, resource?.file ?? 'none');
}

async function snapshotsOf(name: Name): Promise<readonly string[]> {
  const { disks } = await lab.json('disk list');
  return disks.find(({ path }) => path === `/${name}`)?.snapshots.map((each) => each.name) ?? [];
}

/** Inserts a QEMU block node between a disk and its image in the running VM. */
async function insertBlockNode(name: Name, node: (image: string) => { readonly driver: string }): Promise<void> {
  const { image, drive } = driveOf(name);
  await sendQmp(lab, [
    { execute: 'blockdev-add', arguments: { 'node-name': `before-${name}`, ...node(image) } },
    { execute: 'qom-set', arguments: { ...drive, value: `before-${name}` } },
  ]);
}

async function takeAway(name: Name): Promise<void> {
  const { image, drive } = driveOf(name);
  await sendQmp(lab, [{ execute: 'qom-set', arguments: { ...drive, value: image } }]);
}

function driveOf(name: Name) {
  const index = lab.state().nodes['meta']?.spec.disks.findIndex(({ id }) => id === name);
  const image = `data${index}`;
  return { image, drive: { path: `/machine/peripheral/disk-${image}/virtio-backend`, property: 'drive' } };
}

const formats = async (): Promise<readonly string[]> =>
  (await root('cat /var/log/formats')).stdout.trim().split('\n').sort();

const warned = (name: Name): string => warnings.filter((text) => text.startsWith(`disks: /${name}: `)).join('\n');

withRealQemu(() => {
  describe.each(labs)('%s', (_, together) => {
    beforeAll(
      async () => {
        names = together;
        formatted = names.filter((name) => isOurs.includes(name));
        left = names.filter((name) => !formatted.includes(name));
        lab = openLab({ manifest: manifest() }).with({ timeoutMs: limitMs });
        expect(await report(['up'])).toEqual([]);
        expect((await root(wrapping)).stderr).toBe('');
        expect((await lab.run(['stop'])).exit).toBe(0);
        for (const name of names) fillImage(image(name), contents[name]);
        before = Object.fromEntries(names.map((name) => [name, hashGuestData(image(name))]));
        warnings = await reset();
      },
      2 * limitMs + 300_000,
    );
    afterAll(() => lab.close());

    test('only blank and provably damaged disks are formatted', async () => {
      expect(await formats()).toEqual(formatted.toSorted());
      const mounted = (await root('cut -d " " -f 2 /proc/mounts')).stdout.split('\n');
      expect(names.filter((name) => mounted.includes(`/${name}`))).toEqual([
        ...formatted.filter((name) => name !== 'dying'),
        'busy',
      ]);
    });

    test('every other disk keeps its data and gets a warning, and the guest is ready', () => {
      const kept = left.filter((name) => name !== 'busy');
      expect(kept.filter((name) => hashGuestData(image(name)) !== before[name])).toEqual([]);
      const why: { readonly [N in Name]?: string } = {
        table: 'its disk has a partition table (dos) and was left unchanged',
        lvm: 'its disk holds LVM2_member and was left unchanged',
        luks: 'its disk holds crypto_LUKS and was left unchanged',
        zfs: 'its disk holds zfs_member and was left unchanged',
        swap: 'its disk holds swap and was left unchanged',
        features: 'unsupported optional features',
        bytes: 'its disk has no signature but was written to, and was left unchanged',
        killed: 'exit status 137',
        denied: 'e2fsck, exit status 8: e2fsck: Permission denied',
        memory: 'does not mount and was left unchanged (e2fsck',
        wordless: 'e2fsck ended with exit status 4 and unrecognized output',
        statusless: 'e2fsck ended with exit status 1 but reported: ',
        vanishes: 'no disk with the serial vanishes appeared',
        ioerror: 'e2fsck ended with exit status 8',
        slow: 'e2fsck ended with exit status 8',
      };
      for (const name of kept) expect(warned(name), name).toContain(why[name] ?? 'a reason');
    });

    test('a reformatted disk has its old data in a snapshot, and the warning explains how to restore it', async () => {
      for (const name of formatted.filter((each) => each !== 'blank')) {
        const [snapshot = '', ...others] = await snapshotsOf(name);
        expect(others).toEqual([]);
        const why = 'reformatting it failed (mkfs.ext4 failed (nothing more can be written))';
        const done = name === 'dying' ? why : 'was reformatted';
        // Each retry would take another snapshot.
        if (name === 'dying')
          expect(warned(name)).toContain('it was not reformatted: an earlier reformat failed, so you must repair it');
        expect(warned(name).split('\n').at(-1)).toBe(
          `disks: /${name}: its file system was damaged and ${done}. To restore the old data, run paddock stop meta, then paddock disk restore meta /${name} ${snapshot}`,
        );
        expect(hashGuestData(image(name), snapshot), name).toBe(before[name]);
      }
      expect(await snapshotsOf('blank')).toEqual([]);
    });

    releaseTest('a damaged disk is left unchanged when its check times out', async () => {
      const group = { 'qom-type': 'throttle-group', id: 'tortoise', limits: { 'bps-total': 16_384 } };
      await sendQmp(lab, [{ execute: 'object-add', arguments: group }]);
      await insertBlockNode('slow', (file) => ({ driver: 'throttle', 'throttle-group': 'tortoise', file }));
      await root('rm /etc/checks/slow; echo 3 >/proc/sys/vm/drop_caches');
      warnings = await reset();
      expect(warned('slow')).toContain('does not mount and was left unchanged (e2fsck did not end within 45 s)');
      expect(await formats()).toEqual(formatted.toSorted());
      expect(hashGuestData(image('slow'))).toBe(before['slow']);
      await takeAway('slow');
      await root("echo 'exit 8' >/etc/checks/slow");
    });

    test('a disk is left unchanged if it is unreadable, has no checker or is in use', async () => {
      const error = { event: 'none', errno: 5, iotype: 'read' };
      await insertBlockNode('ioerror', (image) => ({ driver: 'blkdebug', image, 'inject-error': [error] }));
      await root(
        'cd /etc/checks; rm -f killed denied memory wordless statusless vanishes ioerror; umount /busy; mkdir /elsewhere; mount -t ext4 -o ro /dev/disk/by-id/virtio-busy /elsewhere; mv /usr/local/sbin/e2fsck /e2fsck; echo 3 >/proc/sys/vm/drop_caches',
      );
      const inUse = hashGuestData(image('busy'));
      warnings = await reset();
      expect(warned('ioerror')).toMatch(
        /cannot be read|blkid could not probe|Input\/output error|can't read superblock/u,
      );
      expect(warned('statusless')).toContain('the guest has no e2fsck to check it with');
      expect(warned('busy')).toContain('its disk is mounted at /elsewhere, and is left there');
      expect(await formats()).toEqual(formatted.toSorted());
      expect(hashGuestData(image('busy'))).toBe(inUse);
      expect(left.filter((name) => name !== 'busy' && hashGuestData(image(name)) !== before[name])).toEqual([]);
    });

    test('restoring a grown disk keeps its new size and can be undone', async () => {
      const [snapshot = ''] = await snapshotsOf('damaged');
      const refused = await lab.run(['disk', 'restore', 'meta', '/damaged', snapshot, '--yes', '--json']);
      expect([refused.exit, refused.stdout]).toEqual([4, expect.stringContaining('paddock stop meta')]);
      writeFileSync(lab.manifest, manifest(32));
      await root('mv /e2fsck /usr/local/sbin/e2fsck; echo new >/damaged/new');
      expect((await lab.run(['resize', 'meta'], { timeoutMs: limitMs })).exit).toBe(0);
      expect((await lab.run(['stop'])).exit).toBe(0);
      const grown = hashGuestData(image('damaged'));
      await lab.json(['disk', 'restore', 'meta', '/damaged', snapshot, '--yes']);
      const small = join(lab.folder, 'small.img');
      const words = ['disk', 'export', 'meta', '/damaged', small, '--format', 'raw'];
      await lab.json(words);
      expect((await lab.run(words)).exit).toBe(4);
      const { disks } = await lab.json('disk list');
      const disk = disks.find(({ path }) => path === '/damaged');
      expect(disk?.sizeBytes).toBe(32 * 2 ** 20);
      const [, kept = ''] = disk?.snapshots.map(({ name }) => name) ?? [];
      expect(hashFirstBytes(small, 16 * 2 ** 20)).toBe(before['damaged']);
      // A disk that the user restored is not reformatted again.
      warnings = await reset();
      expect(warned('damaged')).toContain('it was not reformatted: it was restored from a snapshot');
      expect((await formats()).filter((name) => name === 'damaged')).toEqual(['damaged']);
      expect((await lab.run(['stop'])).exit).toBe(0);
      await lab.json(['disk', 'restore', 'meta', '/damaged', kept, '--yes']);
      expect(hashGuestData(image('damaged'))).toBe(grown);
    });
  });
});
