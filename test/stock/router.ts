// Takes a node with renamed NICs through its first boot and a restart. The inventory NIC is wan0, which sorts after
// `private0`, cloud-init's netplan ID for the same NIC. The lab itself asserts after each boot that no unit has failed.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { expectRootShell } from '../lab/guest/root-shell.ts';
import type { StockVariant } from '../lab/images/stock-image.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { download, printRoute, throughGateway } from '../lab/network/default-route.ts';
import { openOutside } from '../lab/network/outside.ts';
import type { Lab } from '../lab/open-lab.ts';
import { createShare, expectKeptStorage, storageVars, useStorage } from './storage.ts';

interface NetworkManager {
  readonly waitUnit: string;
  /** Prints the name of the NIC's configuration, or nothing. */
  readonly configurationOf: (nic: string) => string;
  readonly inventoryConfiguration: RegExp;
  /** Makes the guest configure wan0 again. */
  readonly reconfigure: string;
}

const manifest = `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, ${storageVars} }
  hosts:
    10.10.10.10:
      nodename: router
      vm_host_ports: [8080]
      vm_user_data: user-data.sh
      vm_interface: wan0
      vm_nics:
        - { network: dmz, name: eth2, address: 192.168.1.1/28 }
        - { network: trunk, name: swp1 }
`;

/** Records the route that user data sees, and from the second boot on, the route that a service sees. */
const userData = `#!/bin/sh
${printRoute} | cat >/run/early-route
cat >/etc/systemd/system/early.service <<END
[Unit]
After=network.target
[Service]
ExecStart=/bin/sh -c '${printRoute} | cat >/run/early-route'
END
ln -s ../early.service /etc/systemd/system/multi-user.target.wants/
`;

const listAddresses = `ip -4 -o address | awk '$4 !~ /^(127|10.0.2)[.]/ { print $2, $4 }'`;
const downloads = `${download()}; ${download('10.0.2.2')}`;

/** Returns the lab in the second boot of its node `router`. */
export async function runRouterScenario(variant: StockVariant, manager: NetworkManager): Promise<Lab> {
  const lab = await openStockLab({ manifest, variant });
  onTestFinished(() => lab.close());
  const outside = await openOutside(lab.enterNetwork);
  onTestFinished(() => void outside.stop());
  writeFileSync(join(lab.folder, 'user-data.sh'), userData);
  createShare(lab);
  const shell = (script: string) => lab.guest('router', script, rootShell);

  async function expectBoot(command: string) {
    expect.soft((await lab.json(command)).nodes, command).toMatchObject([{ warnings: [] }]);
    expect.soft(await shell(listAddresses), command).toBe('wan0 10.10.10.10/24\neth2 192.168.1.1/28');
    expect.soft(await shell(manager.configurationOf('wan0')), command).toMatch(manager.inventoryConfiguration);
    expect.soft(await shell(`cat /sys/class/net/swp1/type; ${manager.configurationOf('swp1')}`), command).toBe('1');
    expect.soft(await shell('cat /run/early-route'), command).toMatch(throughGateway());
    expect.soft(await shell(downloads), command).toBe('ok\nok');
    expect.soft(await shell('journalctl -b _PID=1 | grep "ordering cycle" || :'), command).toBe('');
  }

  await expectBoot('up');
  await useStorage(lab, 'router');

  // Under TCG, a reboot inside a stock image can spend an hour invalidating translated code. A restart boots in a
  // new QEMU process, and does not repeat the completed setup of the NICs.
  await expectBoot('restart');
  // A wait that timed out has another exit status, even if the unit was reset.
  const wait = await shell(`systemctl show -p ActiveState -p ExecMainStatus ${manager.waitUnit}`);
  expect.soft(wait.split('\n').sort()).toEqual(['ActiveState=active', 'ExecMainStatus=0']);
  await expectKeptStorage(lab, 'router');
  await expect.soft(expectRootShell(lab, 'router')).resolves.toBeUndefined();

  await shell(`${manager.reconfigure}; sleep 5`);
  await expect.poll(() => shell(printRoute), { timeout: 120_000, interval: 2_000 }).toMatch(throughGateway());
  expect(await shell(downloads)).toBe('ok\nok');
  return lab;
}
