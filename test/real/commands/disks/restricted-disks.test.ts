// Disks that return their space, are read-only, have an unusual path or have a fault.
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { labPaths } from '../../../../src/core/state/paths.ts';
import { rootShell } from '../../../lab/commands.ts';
import { openLab } from '../../../lab/open-lab.ts';

const unusual = "/My Data/it's $x|*#\\n数据";
const manifest = (size, options) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: db
      vm_disks:
        - { path: /data, size: 1, persistent: true }
        - { path: /ext4, fs: ext4, size: ${size}, options: [${options}] }
        - { path: ${JSON.stringify(unusual)}, fs: ext4, size: ${32 * size}MiB }
`;

let lab;
beforeAll(async () => {
  lab = openLab({ manifest: manifest(1, 'noexec') }).with({ ...rootShell, timeoutMs: 400_000 });
  await lab.check('up');
});
afterAll(() => lab.close());

test('the root disk returns the space of a deleted file to the host', async () => {
  const rootDisk = join(lab.home, labPaths.rootDisk(lab.state().nodes.db.folder));
  const allocatedMib = () => (statSync(rootDisk).blocks * 512) / 2 ** 20;
  const before = allocatedMib();
  await lab.guest('db', 'yes | head -c 50000000 >large; sync');
  expect(allocatedMib() - before).toBeGreaterThan(40);
  await lab.guest('db', 'rm large; sync');
  await expect.poll(() => allocatedMib() - before).toBeLessThan(10);
});

test('resize grows a read-only disk, and keeps its options', async () => {
  writeFileSync(lab.manifest, manifest(1, 'ro, noexec'));
  await lab.check('up');
  writeFileSync(lab.manifest, manifest(2, 'ro, noexec'));
  await lab.check('resize db');
  expect(Number(await lab.guest('db', "df -m /ext4 | awk 'END { print $2 }'"))).toBeGreaterThan(1800);
  expect(await lab.guest('db', 'grep /ext4 /proc/mounts')).toContain(' ro,noexec');
});

test('a disk at an unusual path has grown, and is mounted again after a restart', async () => {
  await lab.check('restart');
  const words = ['exec', 'db', '--', 'stat', '-fc', '%b %S', unusual];
  const [blocks, blockBytes] = (await lab.output(words)).split(' ');
  expect(blocks * blockBytes).toBeGreaterThan(32 * 2 ** 20);
  expect(blocks * blockBytes).toBeLessThan(64 * 2 ** 20);
});

test.each(['stop', 'recreate --yes'])('%s removes the faults, so that cached writes are kept', async (command) => {
  await lab.guest('db', `echo ${command} >/data/note`);
  for (const line of ['fault disk db /data --stall', 'fault pause db', command, 'up']) await lab.check(line);
  expect(await lab.guest('db', 'cat /data/note')).toBe(command);
});
