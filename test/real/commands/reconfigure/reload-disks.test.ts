// Disks that `reload` adds to a node with data, and the snapshots from before and after. The tests build on each other.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';

const manifest = (disks: string, more: string) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: db, vm_disks: [${disks}, { name: osd, size: 16MiB, fs: none }${more}
`;
const original = manifest('{ path: /data, size: 32MiB, fs: ext4 }', '], vm_mem: 256MiB }');
const extended = manifest(
  '{ path: /added, size: 32MiB, fs: ext4 }, { path: /data, size: 96MiB, fs: ext4 }',
  ', { name: wal, size: 16MiB, fs: none }], vm_mem: 320MiB, vm_nics: [dmz] }',
);

const oldData = '/root/file /data/file /dev/vdb';
const newData = '/added/file /dev/vdc';
const sum = (files: string) => `sync; echo 3 >/proc/sys/vm/drop_caches; sha256sum ${files}`;
const fill = (files: string) => `for f in ${files}; do dd if=/dev/urandom of=$f bs=1M count=4; done; ${sum(files)}`;
const serials = 'for disk in /sys/block/vd*; do cat $disk/serial; echo; done | grep -v paddock';
const addresses = 'for device in /sys/block/vd[ab] /sys/class/net/eth[01]; do readlink -f $device; done';

let lab: Lab;
let oldSums: string;
let newSums: string;

async function expectOriginal(target: Lab) {
  expect(await target.guest('db', sum(oldData))).toBe(oldSums);
  expect(await target.guest('db', `cat /run/moment; ${serials}`)).toBe('before\nosd\ndata');
}

async function expectExtended() {
  expect(await lab.guest('db', sum(`${oldData} ${newData}`))).toBe(`${oldSums}\n${newSums}`);
  expect(await lab.json('status')).toMatchObject({ retained: [], nodes: [{ warnings: [] }] });
  await lab.check('plan --exit-code');
}

beforeAll(async () => {
  lab = openLab({ manifest: original }).with(rootShell);
  await lab.check('up');
  oldSums = await lab.guest('db', `echo before >/run/moment; ${fill(oldData)}`);
  await lab.check('snapshot save before');
});
afterAll(() => lab.close());

test('one restart adds a mounted and a raw disk and a NIC, and applies the sizes', async () => {
  const oldAddresses = await lab.guest('db', addresses);
  writeFileSync(lab.manifest, extended);
  expect((await lab.json('plan')).nodes[0].next).toMatch(/^paddock reload .*db$/u);
  const { steps } = await lab.json('reload db');
  expect(steps.filter(({ kind }) => kind === 'start_vm')).toHaveLength(1);
  expect(await lab.guest('db', addresses)).toBe(oldAddresses);
  expect(await lab.guest('db', serials)).toBe('osd\nwal\nadded\ndata');
  expect(await lab.guest('db', 'grep -c " /added ext4 " /proc/mounts; ls -d /sys/class/net/*/device | wc -l')).toBe(
    '1\n3',
  );
  const kib = await lab.guest(
    'db',
    "df -k /data | awk 'END { print $2 }'; awk '/MemTotal/ { print $2 }' /proc/meminfo",
  );
  const [dataMiB, memoryMiB] = kib.split('\n').map((each) => Number(each) / 1024);
  expect(dataMiB).toBeGreaterThan(64);
  expect(memoryMiB).toBeGreaterThan(256);
  newSums = await lab.guest('db', `echo after >/run/moment; ${fill(newData)}`);
  await expectExtended();
  await lab.check('snapshot save after');
});

test('a clone of the older snapshot continues from its memory, without the new disks', async () => {
  await lab.check('clone copy --snapshot before');
  await expectOriginal(lab.named('copy'));
  await lab.named('copy').check('purge --yes');
});

test('the older snapshot restores its memory, and the new disks are retained', async () => {
  await lab.guest('db', fill(oldData));
  expect((await lab.check('snapshot restore before --yes')).stderr).toContain('wal, /added');
  const { retained } = await lab.json('status');
  expect(retained.map(({ path }) => path)).toEqual(['wal', '/added']);
  await expectOriginal(lab);
});

test('the newer snapshot gets its disks back', async () => {
  await lab.check('snapshot restore after --yes');
  expect(await lab.guest('db', 'cat /run/moment')).toBe('after');
  await expectExtended();
});

test('reload reattaches the retained disks with their latest data', async () => {
  newSums = await lab.guest('db', fill(newData));
  await lab.guest('db', 'echo unsynced >/added/late');
  await lab.check('snapshot restore before --yes');
  await lab.check('snapshot delete after --yes');
  await lab.check('reload db');
  await expectExtended();
  expect(await lab.guest('db', 'cat /added/late')).toBe('unsynced');
  const { disks } = await lab.json('disk list');
  expect(JSON.stringify(disks)).not.toContain('paddock-snapshot-after');
});

test('reload detaches and retains a disk that the manifest has lost', async () => {
  writeFileSync(lab.manifest, extended.replace('{ path: /added, size: 32MiB, fs: ext4 }, ', ''));
  expect(await lab.json('reload')).toMatchObject({ nodes: [{ warnings: [] }], retained: [{ path: '/added' }] });
  expect(await lab.guest('db', `${sum(oldData)}; ! grep /added /etc/fstab /proc/mounts`)).toBe(oldSums);
});
