/** @module-tag root */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  createSharedDirectory,
  expectRecoveryFromKills,
  manifestWith9p,
  runSaveScenario,
} from '../../lab/shares/9p-scenario.ts';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { until } from '../../lab/until.ts';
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
      ['a bind mount', 'mkdir -p /b; mount --bind /src /b', /a bind mount of a share at \/b/u, 'umount /b'],
      ['a mount inside', 'mkdir -p /src/m; mount -t tmpfs m /src/m', /a mount at \/src\/m inside/u, 'umount /src/m'],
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

    test('up mounts the share after a kill of snapshot save', () =>
      expectRecoveryFromKills(lab, 'snapshot save killed', [250]));

    test('the appends of both sides are kept while the guest holds the file open', async () => {
      const path = (name: string) => join(lab.folder, 'src', name);
      const script = `cd /src; : >log; exec 3>>log; echo one >&3; touch written
        until [ -e appended ]; do sleep 0.1; done; echo three >>log`;
      const writing = lab.guest('meta', script);
      await until('the first write', () => existsSync(path('written')));
      const first = readFileSync(path('log'), 'utf8');
      appendFileSync(path('log'), 'two\n');
      writeFileSync(path('appended'), '');
      await writing;
      expect([first, readFileSync(path('log'), 'utf8')]).toEqual(['one\n', 'one\ntwo\nthree\n']);
    });

    test('up warns of the cache that 0.10 has mounted, until the share is idle', async () => {
      const useCache = `sed -i 's/msize=262144/&,cache=mmap,directio/' /etc/fstab; umount /src; mount /src`;
      const countCached = "grep -hE ' 9p .*(mmap|cache=)' /etc/fstab /proc/mounts | wc -l";
      const hold = 'cd /src; setsid sleep 900 >/dev/null 2>&1 </dev/null & echo $! >/run/holder';
      await lab.guest('meta', `${useCache}; ${hold}`, rootShell);
      expect((await lab.json('up')).nodes[0].warnings).toEqual([expect.stringContaining('restarts')]);
      await lab.guest('meta', 'kill $(cat /run/holder)', rootShell);
      expect((await lab.json('up')).nodes[0].warnings).toEqual([]);
      expect(await lab.guest('meta', countCached)).toBe('0\n');
    });
  });
});
