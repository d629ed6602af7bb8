// Commands that succeed although a disk is read-only, or the VM has a fault.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = (size, options) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: db
      vm_disks:
        - { path: /data, size: 1, persistent: true }
        - { path: /ext4, fs: ext4, size: ${size}, options: [${options}] }
`;

withRealQemu(() => {
  let lab;
  beforeAll(async () => {
    lab = openLab({ manifest: manifest(1, 'noexec') }).with({ ...rootShell, timeoutMs: 400_000 });
    await lab.check('up');
  });
  afterAll(() => lab.close());

  test('resize grows a read-only disk, and keeps its options', async () => {
    writeFileSync(lab.manifest, manifest(1, 'ro, noexec'));
    await lab.check('up');
    writeFileSync(lab.manifest, manifest(2, 'ro, noexec'));
    await lab.check('resize db');
    expect(Number(await lab.guest('db', "df -m /ext4 | awk 'END { print $2 }'"))).toBeGreaterThan(1800);
    expect(await lab.guest('db', 'grep /ext4 /proc/mounts')).toContain(' ro,noexec');
  });

  test.each(['stop', 'recreate --yes'])('%s removes the faults, so that cached writes are kept', async (command) => {
    await lab.guest('db', `echo ${command} >/data/note`);
    for (const line of ['fault disk db /data --stall', 'fault pause db', command, 'up']) await lab.check(line);
    expect(await lab.guest('db', 'cat /data/note')).toBe(command);
  });
});
