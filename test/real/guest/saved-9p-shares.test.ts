/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  bootId,
  createSharedDirectory,
  expectRecoveryFromKills,
  expectWorkingShare,
  manifestWith9p,
  mountTable,
  runSaveScenario,
} from '../../lab/shares/9p-scenario.ts';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { skippingClock, slowWork } from '../../lab/provision/slow-step.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const vars = { vm_image: 'local-whole', vm_mem: '256MiB', vm_disk: '1GiB' };
const detach = (command: string) =>
  `setsid ${command} >/dev/null 2>&1 & echo $! >/run/user; until grep -qx sleep /proc/$!/comm; do sleep 0.1; done`;
const endProgram = 'pid=$(cat /run/user); kill $pid; while [ -e /proc/$pid ]; do sleep 0.1; done';

withRealQemu(() => {
  describe('saved memory with 9p shares, for an ordinary user', { timeout: 20 * 60_000 }, () => {
    let lab: Lab;

    beforeAll(async () => {
      const base = openLab({ manifest: manifestWith9p(vars), ordinaryUser: true });
      lab = base.with({
        env: await buildChangedMini(base, { name: 'whole', changes: fullKernel }),
        timeoutMs: 300_000,
      });
      createSharedDirectory(lab);
      expect((await lab.json('up --cache')).cache).toMatchObject({ result: 'miss', notSaved: null });
    }, 15 * 60_000);
    afterAll(() => lab.close());

    test('the share works after a snapshot, a restore, a suspend, a clone and a rebuild', () =>
      runSaveScenario(lab, vars));

    test.each([
      ['a working directory', `cd /src; ${detach('sleep 600')}`, /sleep \(pid \d+\) uses \/src\. /u, endProgram],
      ['an open file', detach('sleep 600 3</src/from-host'), /sleep \(pid \d+\) uses \/src\/from-host/u, endProgram],
      [
        'a deleted file',
        `: >/src/gone; ${detach('sleep 600 3</src/gone')}; rm /src/gone`,
        /sleep \(pid \d+\) uses \/src\/gone/u,
        endProgram,
      ],
      [
        'a program',
        `cp /bin/busybox /src/sleep; ${detach('/src/sleep 600')}`,
        /sleep \(pid \d+\) runs or has mapped a file in \/src/u,
        endProgram,
      ],
      ['a bind mount', 'mkdir -p /b; mount --bind /src /b', /a bind mount of a share at \/b/u, 'umount /b'],
      ['a mount inside', 'mkdir -p /src/m; mount -t tmpfs m /src/m', /a mount at \/src\/m inside/u, 'umount /src/m'],
      ['a container', detach('unshare -m sleep 600'), /sleep \(pid \d+\) has a bind mount of a share/u, endProgram],
      [
        'each of several users',
        `mkdir -p /b; mount --bind /src /b; cd /src; ${detach('sleep 600')}`,
        /a bind mount of a share at \/b; sleep \(pid \d+\) uses \/src/u,
        `umount /b; ${endProgram}`,
      ],
    ])('%s is named, and nothing changes', async (_name, use, message, release) => {
      await lab.guest('meta', use, rootShell);
      const [mounts, { version }] = [await lab.guest('meta', 'cat /proc/self/mountinfo'), lab.state()];
      try {
        for (const line of ['snapshot save busy', 'suspend']) {
          const { json } = await lab.runJson(line);
          expect(json).toMatchObject({ reason: 'memory_not_savable', message: expect.stringMatching(message) });
        }
        expect([await lab.guest('meta', 'cat /proc/self/mountinfo'), lab.state().version]).toEqual([mounts, version]);
      } finally {
        await lab.guest('meta', release, rootShell);
      }
    });

    test('the clone of a node with a busy share boots, and the source keeps running', async () => {
      const [copy, firstBoot] = [lab.named('booted'), await bootId(lab)];
      await lab.guest('meta', `cd /src; ${detach('sleep 600')}`, rootShell);
      await lab.check('clone booted --writable-shares');
      await lab.guest('meta', endProgram, rootShell);
      expect(await bootId(lab)).toBe(firstBoot);
      expect(await bootId(copy)).not.toBe(firstBoot);
      for (const each of [lab, copy]) await expectWorkingShare(each, 'a busy clone');
      await copy.check('purge --yes');
    });

    test('a use by the kernel fails the save, and the share stays mounted', async () => {
      const mounts = await mountTable(lab);
      await lab.guest('meta', 'modprobe loop; truncate -s 1M /src/loop; losetup -f /src/loop', rootShell);
      const { exit, stdout } = await lab.runJson('snapshot save busy');
      await lab.guest('meta', 'losetup -d /dev/loop0', rootShell);
      expect([exit === 0, stdout]).toEqual([false, expect.stringMatching(/cannot be unmounted.*busy/u)]);
      await expectWorkingShare(lab, 'a refused unmount');
      expect(await mountTable(lab)).toBe(mounts);
    });

    test.each(['snapshot save killed', 'suspend'])('up mounts the share after a kill of %s', (line) =>
      expectRecoveryFromKills(lab, line, [0, 250]),
    );

    test('the cache saves no lab in which a step keeps the share busy', async () => {
      const original = readFileSync(lab.manifest, 'utf8');
      const manifest = JSON.parse(original);
      // A rebuild saves only steps that are slower than a save.
      manifest.all.vars.vm_provision.push({
        name: 'serve',
        sudo: true,
        run: `cd /src; ${detach('sleep 600')}; ${slowWork}`,
      });
      writeFileSync(lab.manifest, JSON.stringify(manifest));
      const { cache } = await lab.json('recreate --cache --yes', { env: skippingClock });
      writeFileSync(lab.manifest, original);
      await lab.guest('meta', endProgram, rootShell);
      expect(cache).toMatchObject({ saved: null, notSaved: 'save_failed' });
      await expectWorkingShare(lab, 'a refused template');
    });

    test('nested and read-only shares, and one on a data disk, return with their modes', async () => {
      const manifest = JSON.parse(readFileSync(lab.manifest, 'utf8'));
      const { vars: all } = manifest.all;
      for (const name of ['inner', 'other', 'src/in ner']) mkdirSync(join(lab.folder, name), { mode: 0o755 });
      for (const name of ['inner', 'other']) writeFileSync(join(lab.folder, name, 'name'), `${name}\n`);
      execFileSync('chown', ['-R', String(lab.uid), 'inner', 'other', 'src'], { cwd: lab.folder });
      all.vm_shares.push({ host: 'inner', guest: '/src/in ner' }, { host: 'other', guest: '/data/a b' });
      all.vm_disks = [{ path: '/data', size: '64MiB' }];
      writeFileSync(lab.manifest, JSON.stringify(manifest));
      await lab.check('recreate --yes');
      const mounts = await mountTable(lab);
      for (const line of ['snapshot save nested', 'snapshot restore nested --yes']) {
        await lab.check(line);
        await expectWorkingShare(lab, line);
        expect(await lab.guest('meta', 'cat "/src/in ner/name" "/data/a b/name"')).toBe('inner\nother\n');
        expect(await mountTable(lab)).toBe(mounts);
      }
    });
  });
});
