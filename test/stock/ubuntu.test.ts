/** @module-tag root */
import { test } from 'vitest';
import { runRouterScenario } from './router.ts';

test('a guest like Ubuntu keeps its NICs, default route and storage', { timeout: 90 * 60_000 }, async () => {
  await runRouterScenario('ubuntu', {
    waitUnit: 'systemd-networkd-wait-online',
    configurationOf: (nic) =>
      `sed -n 's,^NETWORK_FILE=.*/,,p' /run/systemd/netif/links/$(cat /sys/class/net/${nic}/ifindex)`,
    inventoryConfiguration: /^10-netplan-wan0\.network$/u,
    reconfigure: 'networkctl reconfigure wan0',
  });
});
