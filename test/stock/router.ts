// Checks the node `router`, whose inventory NIC is wan0 and whose NIC swp1 has no address. `wan0` sorts after
// `private0`, which is cloud-init's netplan ID for the same NIC.
import { expect } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import type { NicScenario } from '../lab/network/nic-scenario.ts';
import type { Lab } from '../lab/open-lab.ts';

export const networkd = {
  waitUnit: 'systemd-networkd-wait-online',
  configurationOf: (nic: string) =>
    `sed -n 's,^NETWORK_FILE=.*/,,p' /run/systemd/netif/links/$(cat /sys/class/net/${nic}/ifindex)`,
  inventoryConfiguration: /^10-netplan-wan0\.network$/u,
};
export const networkManager = {
  waitUnit: 'NetworkManager-wait-online',
  configurationOf: (nic: string) => `nmcli -g GENERAL.CONNECTION device show ${nic}`,
  inventoryConfiguration: /^paddock-/u,
};

/** A wait that timed out has another exit status, even if the unit was reset. */
export async function expectSuccessfulWait(lab: Lab, unit: string): Promise<void> {
  const facts = await lab.guest('router', `systemctl show -p ActiveState -p ExecMainStatus ${unit}`, rootShell);
  expect(facts.split('\n').sort()).toEqual(['ActiveState=active', 'ExecMainStatus=0']);
}

export async function expectRouterBoot(lab: Lab, boot: 'uefi' | 'bios', manager: typeof networkd): Promise<void> {
  const shell = (script: string) => lab.guest('router', script, rootShell);
  expect(await shell('if [ -d /sys/firmware/efi ]; then echo uefi; else echo bios; fi')).toBe(boot);
  expect(await shell(manager.configurationOf('wan0'))).toMatch(manager.inventoryConfiguration);
  expect(await shell(`cat /sys/class/net/swp1/type; ${manager.configurationOf('swp1')}`)).toBe('1');
  const times = await shell('systemd-analyze | head -n 1; systemd-analyze blame | grep wait-online || :');
  process.stdout.write(`${expect.getState().currentTestName}: ${times}\n`);
}

/** Adds these checks and those of `openRouteChecks` to the boots of `runNicScenario`. */
export function routerScenario(lab: Lab, manager: typeof networkd, route): NicScenario {
  return {
    firstName: 'wan0',
    // Under TCG, a reboot inside a stock image can spend an hour invalidating translated code. A restart boots in a
    // new QEMU process, and does not repeat the completed setup of the NICs.
    async reboot() {
      expect((await lab.json('restart')).nodes).toMatchObject([{ warnings: [] }]);
    },
    secondReboot: route.restartWithoutCloudInit,
    async afterFirstBoot() {
      await expectRouterBoot(lab, 'uefi', manager);
      await route.expectBoot();
    },
    async afterFirstReboot() {
      await expectRouterBoot(lab, 'uefi', manager);
      await expectSuccessfulWait(lab, manager.waitUnit);
    },
  };
}
