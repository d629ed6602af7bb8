/** @module-tag root */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { authorizedKeys } from '../../../lab/lifecycle/clones.ts';
import { rootShell } from '../../../lab/commands.ts';
import { mountSmallDisk } from '../../../lab/disks/small-disk.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

const lab = openLab({ manifest: oneNode.replace('[]', '[{ path: /data, size: 1GiB, fs: ext4 }]') }).with(rootShell);
let disk;

beforeAll(async () => {
  disk = mountSmallDisk(join(lab.folder, '.paddock-labs'), '2G');
  await lab.check('up');
});
afterAll(() => lab.close(disk?.unmount));

test('a full disk leaves no clone, and the next clone has the memory, the data and its own keys', async () => {
  const copy = lab.named('copy');
  await lab.guest(
    'meta',
    'echo memory >/run/kept; echo disk >/data/kept; dd if=/dev/urandom of=/data/large bs=1M count=20',
  );
  await lab.check('snapshot save ready');
  disk.leave(16 * 2 ** 20);
  expect((await lab.runJson('clone copy --snapshot ready')).json).toMatchObject({ reason: 'disk_full' });
  expect(readdirSync(join(lab.folder, '.paddock-labs')).filter((name) => name.startsWith('copy'))).toEqual([]);
  disk.remount('size=3G');
  await lab.check('clone copy --snapshot ready');
  for (const each of [lab, copy]) expect(await each.guest('meta', 'cat /run/kept /data/kept')).toBe('memory\ndisk');
  const keys = await copy.guest('meta', 'cat /home/*/.ssh/authorized_keys');
  expect(keys.split('\n')).toEqual(authorizedKeys(copy));
  await copy.check('purge --yes');
});

test("the source's clock gets back the time that clones and saves have paused it for", async () => {
  // The uptime omits a pause and ignores a step, so the apparent time of the boot moves by the steps alone.
  const sample = async () => {
    const sentMs = Date.now();
    const text = await lab.guest('meta', 'cat /proc/uptime; busybox adjtimex');
    const field = (name) => Number(new RegExp(`tv_${name}: *(\\d+)`, 'u').exec(text)[1]);
    const guestMs = field('sec') * 1000 + field('usec') / 1000;
    return {
      bootMs: guestMs - Number.parseFloat(text) * 1000,
      minLagMs: sentMs - guestMs,
      maxLagMs: Date.now() - guestMs,
    };
  };
  const before = await sample();
  for (const command of ['clone copy', 'snapshot save a', 'snapshot save b']) await lab.check(command);
  const after = await sample();
  expect(after.bootMs - before.bootMs).toBeGreaterThan(100);
  expect(after.minLagMs - before.maxLagMs).toBeLessThan(1000);
  expect(after.maxLagMs - before.minLagMs).toBeGreaterThan(-1000);
});
