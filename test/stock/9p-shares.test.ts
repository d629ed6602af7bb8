/** @module-tag root */
// The lab itself asserts after each command that no unit has failed.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  createSharedDirectory,
  expectRecoveryFromKills,
  expectWorkingShare,
  manifestWith9p,
  runSaveScenario,
} from '../lab/shares/9p-scenario.ts';
import { rootShell } from '../lab/commands.ts';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import type { Lab } from '../lab/open-lab.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';

const vars = { vm_image: 'local-stock', vm_mem: '1GiB', vm_disk: '8GiB' };

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a 9p share of an ordinary user', { timeout: 60 * 60_000 }, () => {
    let lab: Lab;

    beforeAll(async () => {
      lab = await openStockLab({ manifest: manifestWith9p(vars), variant: 'generic', ordinaryUser: true });
      createSharedDirectory(lab);
      expect((await lab.json('up --cache')).cache).toMatchObject({ result: 'miss', notSaved: null });
    }, 60 * 60_000);
    afterAll(() => lab.close());

    test('works after a snapshot, a restore, a suspend, a clone and a rebuild', () => runSaveScenario(lab, vars));

    test('returns in the namespace of a service, which still cannot write to it', async () => {
      const properties = '-p ProtectSystem=strict -p RequiresMountsFor=/src';
      await lab.guest('meta', `systemd-run --unit reader ${properties} sleep infinity`, rootShell);
      const read = 'nsenter -m -t "$(systemctl show -P MainPID reader)" sh -ec "ls /src; ! touch /src/new"';
      for (const line of ['snapshot save service', 'snapshot restore service --yes']) {
        await lab.check(line);
        await expectWorkingShare(lab, line);
        expect(await lab.guest('meta', read, rootShell), line).toBe('from-guest\nfrom-host');
      }
      await lab.guest('meta', 'systemctl stop reader', rootShell);
    });

    test('is not unmounted below a service that works in it', async () => {
      await lab.guest(
        'meta',
        'systemd-run --unit worker -p PrivateTmp=yes --working-directory /src sleep infinity',
        rootShell,
      );
      const { json } = await lab.runJson('suspend');
      await lab.guest('meta', 'systemctl stop worker', rootShell);
      expect(json).toMatchObject({ left: 'nothing', message: expect.stringMatching(/worker\.service .* uses \/src/u) });
    });

    test('is mounted by up after a kill of a save', () => expectRecoveryFromKills(lab, 'snapshot save killed', [1200]));
  });
});
