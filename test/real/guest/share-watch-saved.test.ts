/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { installPython } from '../../lab/shares/host-programs.ts';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import {
  installTools,
  logEventsInGuest,
  loggedEvents,
  measureClockLeadMs,
  watcherPids,
  watchManifest,
} from '../../lab/shares/share-watch.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeout = 20 * 60_000;

async function expectClockInStep(lab: Lab): Promise<void> {
  const leadMs = await measureClockLeadMs(lab);
  expect(leadMs).toBeGreaterThan(-50);
  expect(leadMs).toBeLessThan(200);
}

withRealQemu(() => {
  describe('watch with saved memory, on QEMU 10', { timeout }, () => {
    let lab: Lab;
    const edit = (text: string) => writeFileSync(join(lab.folder, 'src', 'file'), text);
    const expectSeen = (each: Lab, text: string) =>
      expect
        .poll(async () => (await loggedEvents(each)).at(-1), { timeout: 60_000 })
        .toEqual({ path: '/src/file', text });

    beforeAll(async () => {
      lab = openLab({ manifest: watchManifest(), qemu10: true }).with({ timeoutMs: 300_000 });
      mkdirSync(join(lab.folder, 'src'));
      edit('first');
      await lab.check('up');
      await installTools(lab);
      await installPython(lab, 'meta');
      await logEventsInGuest(lab, '/src/file');
    }, timeout);
    afterAll(() => lab.close());

    test('a restored program gets the edits since the save, and later ones', async () => {
      await lab.check('snapshot save base');
      edit('since the save');
      await expectSeen(lab, 'since the save');
      await lab.check('snapshot restore base --yes');
      await expectSeen(lab, 'since the save');
      edit('restored');
      await expectSeen(lab, 'restored');
      await expectClockInStep(lab);
    });

    test('a resumed program gets the edits of the suspension, and a kept clock stays behind', async () => {
      await lab.check('suspend');
      expect(watcherPids(lab)).toEqual([]);
      edit('suspended');
      await sleep(3_000);
      await lab.check('resume --keep-clock');
      await expectSeen(lab, 'suspended');
      expect(await measureClockLeadMs(lab)).toBeLessThan(-3_000);
      await lab.check('resume --set-clock');
      await expectClockInStep(lab);
    });

    test('a clone gets its own watcher, and the two do not answer each other', async () => {
      await lab.check('clone copy --writable-shares');
      const copy = lab.named('copy');
      edit('for both');
      for (const each of [lab, copy]) await expectSeen(each, 'for both');
      await sleep(3_000);
      const count = (await loggedEvents(lab)).length;
      await sleep(3_000);
      expect(await loggedEvents(lab)).toHaveLength(count);
      for (const each of [copy, lab]) await each.check('purge --yes');
      expect(watcherPids(lab)).toEqual([]);
    });
  });

  describe('watch on 9p', { timeout }, () => {
    let lab: Lab;

    beforeAll(async () => {
      const manifest = watchManifest({ transport: '9p', cache: false }, { vm_image: 'local-whole' });
      const base = openLab({ manifest, ordinaryUser: true });
      const env = await buildChangedMini(base, { name: 'whole', changes: fullKernel });
      lab = base.with({ env, timeoutMs: 300_000 });
      mkdirSync(join(lab.folder, 'src', 'sub'), { recursive: true });
      for (const name of ['top', 'sub/nested']) writeFileSync(join(lab.folder, 'src', name), '');
      execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, join(lab.folder, 'src')]);
      await lab.check('up');
      await installTools(lab);
    }, timeout);
    afterAll(() => lab.close());

    test('plan names the polling settings, because even an edit in the guest raises no event below the top', async () => {
      expect(JSON.stringify(await lab.json('plan'))).toContain('usePolling');
      await logEventsInGuest(lab, '/src /src/sub /src/sub/nested');
      await lab.guest('meta', 'echo edit >>/src/sub/nested; echo edit >>/src/top', rootShell);
      await expect.poll(() => loggedEvents(lab), { timeout: 60_000 }).toEqual([{ path: '/src/top', text: 'edit\n' }]);
    });

    test('the clock is in step, also after a restore', async () => {
      await expectClockInStep(lab);
      await lab.check('snapshot save base');
      await lab.check('snapshot restore base --yes');
      await expectClockInStep(lab);
      expect((await lab.json('status --check')).nodes[0]).toMatchObject({ healthy: true, warnings: [] });
    });
  });
});
