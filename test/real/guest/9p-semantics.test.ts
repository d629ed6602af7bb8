/** @module-tag root */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createSharedDirectory, manifestWith9p, mountTable } from '../../lab/shares/9p-scenario.ts';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { rootShell } from '../../lab/commands.ts';
import { expectFreshHeldFile, expectFreshReads } from '../../lab/shares/fresh-reads.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { until } from '../../lab/until.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const vars = { vm_image: 'local-whole', vm_mem: '256MiB', vm_disk: '1GiB' };

withRealQemu(() => {
  // Linux 6.4 has rewritten the cache modes of 9p.
  describe.each([
    { kernel: '6.1', suite: 'bookworm' },
    { kernel: '6.12', suite: 'trixie' },
  ] as const)('a 9p share in Linux $kernel', { timeout: 20 * 60_000 }, ({ suite }) => {
    let lab: Lab;
    const path = (name: string) => join(lab.folder, 'src', name);
    const read = (name: string) => readFileSync(path(name), 'utf8');
    const waitFor = (name: string) => `until [ -e ${name} ]; do sleep 0.1; done`;

    beforeAll(async () => {
      const base = openLab({ manifest: manifestWith9p(vars), ordinaryUser: true });
      const env = await buildChangedMini(base, { name: 'whole', changes: fullKernel, suite });
      lab = base.with({ env, timeoutMs: 300_000 });
      createSharedDirectory(lab);
      await lab.check('up');
    }, 15 * 60_000);
    afterAll(() => lab.close());

    test('shows an edit of equal size and time to a program that holds the file open', () =>
      expectFreshHeldFile(lab, join(lab.folder, 'src'), '/src'));

    test('shows a host edit at the next open', () => expectFreshReads(lab, join(lab.folder, 'src'), '/src'));

    test('shows a host edit of a file that a program holds open', async () => {
      writeFileSync(path('held'), 'first\n');
      const script = `cd /src; exec 3<held; grep . held; touch opened; ${waitFor('rewritten')}; grep . held; stat -c %s held`;
      const reading = lab.guest('meta', script);
      await until('the first read', () => existsSync(path('opened')));
      writeFileSync(path('held'), 'second and longer\n');
      writeFileSync(path('rewritten'), '');
      expect(await reading).toBe('first\nsecond and longer\n18\n');
    });

    /** The guest appends before and after the host. Returns what the host reads in between, and at the end. */
    async function appendInTurns(name: string, firstAppend: string) {
      const script = `cd /src; : >${name}; ${firstAppend}; touch ${name}.written
        ${waitFor(`${name}.appended`)}; echo three >>${name}`;
      const writing = lab.guest('meta', script);
      await until('the first write', () => existsSync(path(`${name}.written`)));
      const first = read(name);
      appendFileSync(path(name), 'two\n');
      writeFileSync(path(`${name}.appended`), '');
      await writing;
      return [first, read(name)];
    }

    test('keeps the appends of both sides', async () => {
      expect(await appendInTurns('closed', 'echo one >>closed')).toEqual(['one\n', 'one\ntwo\nthree\n']);
    });

    const appendWhileOpen = async (name: string) =>
      expect(await appendInTurns(name, `exec 3>>${name}; echo one >&3`)).toEqual(['one\n', 'one\ntwo\nthree\n']);

    test('keeps them also while the file is open', () => appendWhileOpen('open'));

    test('keeps its options through a save, which mounts it again as the mount table shows it', async () => {
      const mounts = await mountTable(lab);
      for (const line of ['suspend', 'resume']) await lab.check(line);
      expect(await mountTable(lab)).toBe(mounts);
    });

    /** Mounts the share as 0.10 did. */
    const useCache = `sed -i 's/msize=262144/&,cache=mmap,directio/' /etc/fstab; umount /src; mount /src`;
    const countCached = "grep -hE ' 9p .*(mmap|cache=)' /etc/fstab /proc/mounts | wc -l";

    test('loses the cache that a boot has taken from an old fstab', async () => {
      expect(await lab.guest('meta', `${useCache}; ${countCached}`, rootShell)).toBe('2');
      await lab.check('restart');
      expect(await lab.guest('meta', countCached)).toBe('0\n');
      await appendWhileOpen('upgraded');
    });

    test('warns of that cache until the share is idle', async () => {
      const hold = 'cd /src; setsid sleep 900 >/dev/null 2>&1 </dev/null & echo $! >/run/holder';
      await lab.guest('meta', `${useCache}; ${hold}`, rootShell);
      expect((await lab.json('up')).nodes[0].warnings).toEqual([expect.stringContaining('restarts')]);
      await lab.guest('meta', 'kill $(cat /run/holder)', rootShell);
      expect((await lab.json('up')).nodes[0].warnings).toEqual([]);
      expect(await lab.guest('meta', countCached)).toBe('0\n');
    });
  });
});
