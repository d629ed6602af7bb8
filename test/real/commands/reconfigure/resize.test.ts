import { spawnSync } from 'node:child_process';
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { allDisks } from '../../../../src/core/state/resources.ts';
import { type LoggedQemuImg, logQemuImg } from '../../../lab/qemu/log-qemu-img.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { until } from '../../../lab/until.ts';

const gib = 2 ** 30;
const mib = 2 ** 20;

const manifest = ({ cpus, memory, root, data }) => `all:
  vars: { admin_ip: 10.10.10.10, vm_image: local-mini }
  hosts:
    10.10.10.10:
      { nodename: meta, vm_cpu: ${cpus}, vm_mem: ${memory}, vm_disk: ${root}, vm_disks: [{ path: /data, size: ${data}, fs: ext4, persistent: true }] }
`;

const first = { cpus: 1, memory: '512MiB', root: '4GiB', data: '1GiB' };
const grown = { cpus: 3, memory: '1GiB', root: '8GiB', data: '2GiB' };

let lab: Lab;
let qemuImg: LoggedQemuImg;

beforeAll(async () => {
  lab = openLab({ manifest: manifest(first) });
  qemuImg = logQemuImg(lab);
  await lab.check('up', qemuImg);
  // Writes sentinels to both disks, formatting the data disk if the guest has not.
  await inGuest(
    'echo root >/var/sentinel; grep -q " /data " /proc/mounts || { mkfs.ext4 -q /dev/vdc; mkdir -p /data; mount /dev/vdc /data; }',
  );
  await inGuest('echo data >/data/sentinel; sync');
  // The real growpart needs a temporary directory, which a full root disk cannot provide.
  await inGuest(`sed -i '1a case $TMPDIR in /run/*) ;; *) exit 1 ;; esac' /usr/bin/growpart; sync`);
});

afterAll(() => lab.close());

const inGuest = (script: string) => lab.guest('meta', script, { ...qemuImg, sudo: true, trim: true });

const want = (wanted) => writeFileSync(lab.manifest, manifest(wanted));

async function planned() {
  const [{ outcome, effects }] = (await lab.json('plan', qemuImg)).nodes;
  return { outcome, restarts: effects.restarts };
}

async function seen() {
  const facts = await inGuest(
    `cat /proc/sys/kernel/random/boot_id; nproc; sed -n 's/^MemTotal: *\\([0-9]*\\).*/\\1/p' /proc/meminfo
df -k / /data 2>/dev/null | awk 'NR > 1 { print $2 }'`,
  );
  const [bootId = '', cpus, kib, root, data] = facts.split('\n');
  const vm = lab.vms().find((each) => each.name === 'meta');
  return {
    process: `${vm?.pid} ${vm?.startTime} ${vm?.uuid}`,
    bootId,
    cpus: Number(cpus),
    memoryBytes: Number(kib) * 1024,
    rootBytes: Number(root) * 1024,
    dataBytes: Number(data) * 1024,
  };
}

function disks(): readonly { readonly inode: number }[] {
  return allDisks(lab.state().nodes['meta']).map(({ file }) => ({ inode: statSync(join(lab.home, file ?? '')).ino }));
}

const sentinels = (): Promise<string> => inGuest('cat /var/sentinel /data/sentinel');

test('CPUs, memory and disks grow without a restart', async () => {
  const before = await seen();
  const inodes = disks();
  want(grown);
  expect(await planned()).toEqual({ outcome: 'resize', restarts: false });
  await lab.check('resize meta', qemuImg);
  const after = await seen();
  expect([after.process, after.bootId, after.cpus]).toEqual([before.process, before.bootId, 3]);
  expect(Math.abs(after.memoryBytes - before.memoryBytes - 512 * mib)).toBeLessThan(16 * mib);
  expect(after.rootBytes).toBeGreaterThan(7.5 * gib);
  expect(after.dataBytes).toBeGreaterThan(1.9 * gib);
  expect(disks()).toEqual(inodes);
  expect(await sentinels()).toBe('root\ndata');
  expect(qemuImg.verbs()).not.toContain('resize');
  expect(await planned()).toEqual({ outcome: 'unchanged', restarts: false });
  expect(await lab.output('resize --all', qemuImg)).toContain('nothing to do');
});

test('memory shrinks live and CPUs shrink with a restart, as planned', async () => {
  const before = await seen();
  const inodes = disks();
  want({ ...grown, memory: '512MiB' });
  expect(await planned()).toEqual({ outcome: 'resize', restarts: false });
  await lab.check('resize meta', qemuImg);
  const less = await seen();
  expect([less.process, less.bootId]).toEqual([before.process, before.bootId]);
  expect(Math.abs(before.memoryBytes - less.memoryBytes - 512 * mib)).toBeLessThan(16 * mib);
  want({ ...grown, cpus: 1, memory: '512MiB' });
  expect(await planned()).toEqual({ outcome: 'resize', restarts: true });
  await lab.check('resize meta', qemuImg);
  const fewer = await seen();
  expect(fewer.cpus).toBe(1);
  expect(fewer.bootId).not.toBe(before.bootId);
  expect(fewer.process.split(' ')[2]).toBe(before.process.split(' ')[2]);
  expect(disks()).toEqual(inodes);
});

test('after a kill, the next run does not touch the image until the orphaned qemu-img exits', async () => {
  await lab.check('stop meta', qemuImg);
  const { command, qemuImg: pid } = await growSlowly(16, 1);
  command.child.kill('SIGKILL');
  await command.finished;
  process.kill(pid, 'SIGSTOP');
  const early = await lab.run(['resize', 'meta', '--json'], qemuImg);
  expect(early.exit, early.stderr).toBe(7);
  expect(JSON.parse(early.stdout)).toHaveProperty(
    'message',
    expect.stringMatching(/qemu-img \(pid \d+\) is using the root disk/),
  );
  process.kill(pid, 'SIGCONT');
  await until('the end of qemu-img', () => qemuImg.writes().pid === null);
  await lab.check('resize meta', qemuImg);
  expect(lab.state().nodes['meta']?.spec.rootDiskBytes).toBe(16 * gib);
  expectValidImage();
});

test('the next start uses the capacity added while the node was stopped', async () => {
  await lab.check('start meta', qemuImg);
  expect((await seen()).rootBytes).toBeGreaterThan(9.5 * gib);
  expect(await inGuest('cat /var/sentinel')).toBe('root');
});

/** Starts a `resize` and waits until qemu-img is in the middle of the given write. */
async function growSlowly(root: number, written: number) {
  want({ ...grown, cpus: 1, memory: '512MiB', root: `${root}GiB` });
  qemuImg.slowDown();
  const command = lab.start(['resize', 'meta'], qemuImg);
  await until('the write', () => qemuImg.writes().begun >= written);
  const { begun, pid } = qemuImg.writes();
  if (pid === null) throw new Error('qemu-img has ended already');
  expect(begun).toBe(written);
  qemuImg.speedUp();
  return { command, qemuImg: pid };
}

/** Leaked clusters are the only acceptable defect. */
function expectValidImage(): void {
  const file = lab.state().nodes['meta']?.rootDisk.file ?? '';
  const { status, stdout, stderr } = spawnSync('qemu-img', ['check', '-q', join(lab.home, file)], { encoding: 'utf8' });
  expect([0, 3], stdout + stderr).toContain(status);
}
