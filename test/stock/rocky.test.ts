/** @module-tag root */
import { test } from 'vitest';
import { expectNoDenials } from '../lab/guest/root-shell.ts';
import { runRouterScenario } from './router.ts';

const timeout = 90 * 60_000;

test('a guest like Rocky Linux keeps its NICs, default route and storage, without a denial', { timeout }, async () => {
  const lab = await runRouterScenario('rocky', {
    waitUnit: 'NetworkManager-wait-online',
    configurationOf: (nic) => `nmcli -g GENERAL.CONNECTION device show ${nic}`,
    inventoryConfiguration: /^paddock-/u,
    reconfigure: 'nmcli device disconnect wan0 && nmcli device connect wan0',
  });
  await expectNoDenials(lab, 'router');
});
