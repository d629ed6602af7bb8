/** @module-tag root */
// Disk faults and pauses, as the guests see them.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10:
      nodename: db1
      vm_disks: [{ path: /data, size: 1GiB, fs: ext4, persistent: true }, { name: wal, size: 1GiB, fs: none }]
    10.10.10.11: { nodename: db2 }
`;
const files = { '/': '/var/block', '/data': '/data/block', wal: '/dev/vdb' };
const write = (disk, count = 1) =>
  `dd if=/dev/urandom of=${files[disk]} bs=4k count=${count} oflag=direct conv=notrunc`;

withRealQemu(() => {
  describe.each([
    ['the installed QEMU', {}, '/', '/data'],
    ['QEMU 11.1', { qemu11: true }, 'wal', '/'],
  ])('on %s', { timeout: 900_000 }, (_, options, stalled, failing) => {
    let lab;
    const faults = async () => (await lab.json('status db1')).nodes[0].faults;
    const consoleLog = () => readFileSync(join(lab.home, lab.state().nodes.db1.folder, 'serial.log'), 'utf8');

    /** Needs no login during the fault: the write begins when db1 loses its carrier, and reports on the console. */
    async function writeDuring(disk, mode) {
      const offset = consoleLog().length;
      const script = `set +e; until ip link | grep -q NO-CARRIER; do sleep 0.2; done; echo writing; ${write(disk)}; echo "status $?"`;
      await lab.guest(
        'db1',
        `${write(disk)}; ip link | grep lo; sleep 0; sync; (${script}) </dev/null >/dev/console 2>&1 &`,
      );
      await lab.check(`fault disk db1 ${disk} ${mode}`);
      await lab.check('network partition db1 --link-down');
      const output = () => consoleLog().slice(offset);
      await expect.poll(output, { timeout: 60_000 }).toContain('writing');
      return output;
    }

    async function expectOtherDisksToWork(faulty) {
      if (faulty === '/') expect((await lab.runGuest('db1', 'true')).stderr).toContain('fault heal db1');
      else for (const disk of Object.keys(files)) if (disk !== faulty) await lab.guest('db1', write(disk));
    }

    async function expectCleanImages() {
      await lab.check('stop db1 --force');
      const { rootDisk, disks } = lab.state().nodes.db1;
      for (const { file } of [rootDisk, ...disks])
        expect(execFileSync('qemu-img', ['check', join(lab.home, file)], { encoding: 'utf8' })).toContain('No errors');
    }

    async function restore() {
      await lab.check('snapshot restore clean --yes');
      expect(await faults()).toBeUndefined();
      await lab.guest('db1', 'echo 3 >/proc/sys/vm/drop_caches; md5sum -c /var/sums');
    }

    beforeAll(async () => {
      lab = openLab({ manifest, ordinaryUser: true, isolateNetwork: true, ...options });
      lab = lab.with({ ...rootShell, timeoutMs: 600_000 });
      await lab.check('up');
      await lab.guest('db1', `${write('/', 64)}; ${write('/data', 64)}; md5sum /var/block /data/block >/var/sums`);
      await lab.check('snapshot save clean');
    }, 1_800_000);
    afterAll(() => lab.close());

    test.each([stalled])('the first write to the stalled disk %s completes after heal', async (disk) => {
      const output = await writeDuring(disk, '--stall');
      await expectOtherDisksToWork(disk);
      for (const line of ['snapshot save other', 'snapshot delete clean --yes', 'up'])
        expect((await lab.json(line, { exit: 4 })).reason, line).toBe('fault_active');
      await lab.run('status --check');
      await sleep(2000);
      expect(await faults()).toEqual([{ kind: 'disk_stall', disk }]);
      expect(output()).not.toContain('status');
      expect(await lab.json('fault heal')).toMatchObject({ nodes: [], network: { faults: [] } });
      await expect.poll(output, { timeout: 60_000 }).toContain('status 0');
    });

    test.each([failing])('a write to the failing disk %s gives EIO, and damages no image', async (disk) => {
      const output = await writeDuring(disk, '--errors');
      await expect.poll(output, { timeout: 60_000 }).toMatch(/dd: .*(?:I\/O|Input\/output) error.*status 1/su);
      await expectOtherDisksToWork(disk);
      await lab.check('network heal');
      await expectCleanImages();
      await restore();
    });

    test('a fault replaces the earlier one, and a healed disk can be saved', async () => {
      await lab.check('fault disk db1 wal --errors');
      expect((await lab.runGuest('db1', 'dd if=/dev/vdb of=/dev/null count=1 iflag=direct')).exit).toBe(1);
      await lab.check('fault disk db1 wal --stall');
      await lab.check('fault disk db1 wal --iops 5');
      const start = performance.now();
      await lab.guest('db1', write('wal', 50));
      expect(performance.now() - start).toBeGreaterThan(9000);
      await lab.check('fault heal db1');
      await lab.guest('db1', write('wal', 4000));
      await lab.check('snapshot save healed db1');
    });

    test('a paused node is silent, and continues with its memory, also after a suspension', async () => {
      const bootId = () => lab.guest('db1', 'cat /proc/sys/kernel/random/boot_id');
      const before = await bootId();
      await lab.check('fault pause db1');
      expect((await lab.runGuest('db2', 'ping -c 1 -W 2 10.10.10.10')).exit).toBe(1);
      await lab.check('fault heal');
      await lab.guest('db2', 'ping -c 1 -W 20 10.10.10.10');
      await lab.check('suspend db1');
      await lab.check('resume db1');
      expect(await bootId()).toBe(before);
    });

    // The remaining cases are slow, so they run on one version of QEMU.
    if (options.qemu11) return;

    test("the manual's commands fill a disk and move the clock", async () => {
      const manual = readFileSync(new URL('../../../../docs/faults.md', import.meta.url), 'utf8');
      for (const [, command] of manual.matchAll(/`paddock exec db1 -- (.*)`/gu)) await lab.runGuest('db1', command);
      expect((await lab.runGuest('db1', 'head -c 1000000 /dev/zero | cat >/data/more')).stderr).toContain('No space');
      expect(await lab.guest('db1', 'date +%Y')).toContain('2040');
      await restore();
    });

    test('stop --force, a restore and destroy end a VM with a stalled write', async () => {
      await writeDuring('/', '--stall');
      await lab.check('network heal');
      await expectCleanImages();
      await restore();
      await writeDuring('/data', '--stall');
      await lab.check('network heal');
      await restore();
      await lab.guest('db1', 'echo cached >/data/note');
      await lab.check('fault disk db1 /data --stall');
      await lab.check('fault pause db1');
      await lab.check('destroy db1 --yes');
      await lab.check('up');
      expect(await lab.guest('db1', 'cat /data/note')).toContain('cached');
      await lab.check('fault pause all');
      await lab.check('purge --yes');
      expect(lab.vms()).toEqual([]);
    });
  });
});
