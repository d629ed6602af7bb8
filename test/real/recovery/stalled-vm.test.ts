/** @module-tag root */
import { join } from 'node:path';
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { mountSmallDisk, type SmallDisk } from '../../lab/disks/small-disk.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const withDisk = (size: string): string =>
  oneNode.replace('vm_disks: []', `vm_disks: [{ path: /data, size: ${size} }]`);

let lab: Lab;
let disk: SmallDisk;

beforeAll(async () => {
  lab = openLab({ manifest: withDisk('512MiB') });
  disk = mountSmallDisk(join(lab.home, 'disks'), '100M');
  expect((await lab.runJson('up')).exit).toBe(0);
});

afterAll(async () => {
  await lab.close(() => {
    disk.unmount();
  });
});

/** Grows the disk with too little host space for the guest's writes. */
async function stallAt(size: string) {
  writeFileSync(lab.manifest, withDisk(size));
  disk.leave(256 * 1024);
  const resized = await lab.runJson('resize meta');
  const [seen] = (await lab.runJson('status')).json['nodes'] as readonly Record<string, unknown>[];
  expect(seen).toMatchObject({ observed: 'paused', reason: expect.stringContaining('is full') as string });
  return resized;
}

async function expectGrown(gibibytes: number): Promise<void> {
  const shown = await lab.run(['exec', 'meta', '--', 'df', '-k', '/data']);
  expect(Number(shown.stdout.split('\n')[1]?.split(/\s+/u)[1])).toBeGreaterThan(0.9 * gibibytes * 2 ** 20);
  const [seen] = (await lab.runJson('status')).json['nodes'] as readonly Record<string, unknown>[];
  expect(seen).toMatchObject({ observed: 'running', resize: null });
}

test('guest work fails when a full file system pauses the VM, and the suggested command resumes it', async () => {
  const { exit, json } = await stallAt('16GiB');
  expect(exit).toBe(6);
  expect(json).toMatchObject({
    ...{ reason: 'vm_disk_stalled', left: 'known', next: ['paddock start meta', 'paddock resize meta'] },
    failures: [{ node: 'meta', stage: 'grow_guest_disks' }],
  });
  expect(await lab.runJson('start meta')).toMatchObject({ exit: 6, json: { reason: 'vm_disk_stalled' } });
  disk.remount('size=400M');
  for (const line of ['start meta', 'resize meta']) expect(await lab.runJson(line), line).toMatchObject({ exit: 0 });
  await expectGrown(16);
});

test('stop lets a stalled VM flush its writes once space is free', async () => {
  const inGuest = (script: string) => lab.guest('meta', script, { sudo: true, errexit: true });
  // Any write can pause the VM once the space is gone, so the file enters the guest's cache before that.
  const written = await inGuest('sync; dd if=/dev/urandom of=/data/kept bs=64k count=64; md5sum /data/kept');
  expect(written).toContain('/data/kept');
  disk.leave(256 * 1024);
  lab.start('exec meta -- sync');
  const observed = async () => JSON.stringify((await lab.runJson('status')).json['nodes']);
  await expect.poll(observed, { timeout: 60_000, interval: 500 }).toContain('"observed":"paused"');
  // Until there is free space, stopping the VM would lose its pending writes.
  expect(await lab.runJson('stop meta')).toMatchObject({ exit: 6, json: { reason: 'guest_unwritten' } });
  expect(await observed()).toContain('"observed":"paused"');
  disk.remount('size=400M');
  for (const line of ['stop meta', 'start meta']) expect(await lab.runJson(line), line).toMatchObject({ exit: 0 });
  expect(await inGuest('md5sum /data/kept')).toBe(written);
});

test('the resize that status suggests is enough to recover', async () => {
  const { json } = await stallAt('32GiB');
  expect(json).toMatchObject({ reason: 'vm_disk_stalled' });
  disk.remount('size=800M');
  expect(await lab.runJson('resize meta')).toMatchObject({ exit: 0 });
  await expectGrown(32);
});
