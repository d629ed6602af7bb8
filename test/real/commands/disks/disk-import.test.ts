import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { mountSmallDisk } from '../../../lab/disks/small-disk.ts';
import { openLab } from '../../../lab/open-lab.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /data, size: 128MiB, fs: ext4 }] }
    10.10.10.11: { nodename: peer, vm_disks: [{ path: /data, size: 256MiB, fs: ext4 }] }
`;

let lab;
const refusal = async (line) => (await lab.runJson(line)).json.reason;
const mark = (text) => lab.guest('meta', `echo ${text} | tee /mark >/data/mark; sync`);
const marks = (node = 'meta') => lab.guest(node, 'cat /mark /data/mark');
const qemuImg = (line) => execFileSync('qemu-img', line.split(' '), { cwd: lab.folder, encoding: 'utf8' });
const dataFile = () => join(lab.home, lab.state().nodes.meta.disks[0].file);

beforeAll(async () => {
  lab = openLab({ manifest }).with({ sudo: true });
  await lab.check('up');
  await mark('first');
  await lab.check('snapshot save installed');
  await mark('second');
  await lab.check('disk export meta / root.qcow2 --snapshot installed');
  await lab.check('disk export meta /data/ data.img --snapshot installed --format raw');
  expect(await refusal('disk export meta / live.qcow2')).toBe('disk_in_use');
  await lab.check('snapshot save later');
  await lab.check('stop');
});
afterAll(() => lab.close());

test('unsuitable files are refused, and the disk is unchanged', async () => {
  const before = readFileSync(dataFile());
  qemuImg('create -q -f qcow2 -b data.img -F raw overlay.qcow2');
  qemuImg('create -q -f qcow2 -o data_file=external.raw external.qcow2 64M');
  qemuImg('create -q -f qcow2 large.qcow2 1G');
  qemuImg('convert -O qcow2 data.img cut.qcow2');
  truncateSync(join(lab.folder, 'cut.qcow2'), statSync(join(lab.folder, 'cut.qcow2')).size / 2);
  writeFileSync(join(lab.folder, 'notes.txt'), 'not a disk\n');
  for (const file of ['overlay.qcow2', 'external.qcow2', 'large.qcow2', 'cut.qcow2', 'notes.txt', 'absent', '.'])
    expect([file, await refusal(`disk import meta /data ${file} --yes`)]).toEqual([file, 'disk_import_refused']);
  expect(await refusal('disk import meta / data.img --yes')).toBe('disk_import_refused');
  expect(await refusal('disk import meta /data data.img')).toBe('confirmation_required');
  expect(readFileSync(dataFile()).equals(before)).toBe(true);
});

test('an import is the inverse of an export, and lab snapshots survive it', async () => {
  expect(JSON.parse(qemuImg('info --output=json root.qcow2'))).not.toHaveProperty('backing-filename');
  await lab.check('disk import meta / root.qcow2 --yes');
  await lab.check('disk import meta /data data.img --yes');
  await lab.check('disk export meta root again.qcow2');
  expect(qemuImg('compare root.qcow2 again.qcow2')).toContain('identical');
  await lab.check('start meta');
  expect(await marks()).toBe('first\nfirst\n');
  await lab.check('snapshot restore later --yes');
  expect(await marks()).toBe('second\nsecond\n');
  await lab.check('stop');
});

test("a node boots from another node's disks, and grows the smaller file system", async () => {
  await lab.check('disk import peer / root.qcow2 --yes');
  await lab.check('disk import peer /data data.img --yes');
  expect((await lab.json('up')).nodes).toMatchObject(Array(2).fill({ ready: true, warnings: [] }));
  expect(await marks('peer')).toBe('first\nfirst\n');
  expect(await lab.output('exec meta -- ssh peer hostname')).toBe('peer\n');
  expect(await lab.guest('peer', 'ls /home/*/.ssh')).not.toContain('paddock_control');
  expect(Number(await lab.guest('peer', "df -m /data | awk 'NR == 2 { print $2 }'"))).toBeGreaterThan(200);
  await lab.check('stop');
});

test('nothing of the previous contents or of the base image remains behind a smaller file', async () => {
  const small = Buffer.alloc(2 ** 20 + 512);
  small.writeUInt16BE(0x55aa, 510);
  writeFileSync(join(lab.folder, 'small.img'), small);
  await lab.check('snapshot delete installed --yes');
  for (const name of ['with-snapshots', 'without-snapshots']) {
    await lab.check('disk import peer / small.img --yes');
    await lab.check(`disk export peer / ${name}.qcow2`);
    expect(qemuImg(`compare -F qcow2 -f raw small.img ${name}.qcow2`)).toContain('identical');
    if (name === 'with-snapshots') await lab.check('snapshot delete later --yes');
  }
});

test('on a full disk, an import keeps the previous contents', { tags: ['root'] }, async () => {
  const disks = join(lab.home, 'disks');
  const file = dataFile();
  const before = readFileSync(file);
  const small = mountSmallDisk(disks, '64M');
  onTestFinished(small.unmount);
  writeFileSync(file, before, { mode: 0o600 });
  small.leave(2 ** 20);
  writeFileSync(join(lab.folder, 'dense.img'), Buffer.alloc(2 ** 23, 1));
  expect(await refusal('disk import meta /data dense.img --yes')).toBe('disk_full');
  expect([readFileSync(file).equals(before), existsSync(`${file}.new`)]).toEqual([true, false]);
});
