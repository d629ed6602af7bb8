// Takes one node's names and addresses through a first boot, reboots and two changes.
import { writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { rebootGuest } from './company-network.ts';
import type { Lab } from '../open-lab.ts';

const macs = { dmz: '52:54:00:12:34:56', trunk: '52:54:00:12:34:57' };
/** A systemd guest has these files in /etc/paddock, whatever its NICs are. */
const systemScripts = ['identity.sh', 'root-shell.sh', 'route.sh'];

/** The two layouts swap eth1 and eth2, move the dmz address within its subnet, and give the trunk an address. */
const firstLayout = `vm_interface: eth2
      vm_nics:
        - { network: dmz, name: eth1, mac: ${macs.dmz}, address: [192.168.1.1/28, "fd00:1::1/80"] }
        - { network: trunk, name: swp1, mac: ${macs.trunk} }
        - { network: lan, address: 172.16.0.0/31 }`;
const secondLayout = `vm_interface: eth1
      vm_nics:
        - { network: trunk, name: swp1, mac: ${macs.trunk}, address: "fd00:2::1/64" }
        - { network: dmz, name: eth2, mac: ${macs.dmz}, address: 192.168.1.2/28 }`;

const step = `{ name: interface, rerun: always, run: 'echo $PADDOCK_INTERFACE >/var/tmp/interface' }`;

export function nicManifest(vars: string, nics = firstLayout): string {
  return `all:
  vars: { vm_cpu: 1, vm_disks: [], vm_domain: lab.test, node_admin_username: vagrant, node_admin_uid: 1000, vm_mtu: 1600, ${vars}, vm_provision: [${step}] }
  hosts:
    10.10.10.10:
      nodename: router
      ${nics}
`;
}

/** Lists `ADDRESS INTERFACE` for every NIC except the management NIC. */
async function addressesOf(lab: Lab): Promise<string[]> {
  const lines = await lab.guest('router', `ip -o addr | awk '{ print $4, $2 }'`, { trim: true, sudo: true });
  return lines
    .split('\n')
    .filter((line) => !/^(127\.|::1|fe80|fec0|10\.0\.2\.)/u.test(line))
    .sort();
}

/** `lab` has `nicManifest(vars)`, and is not up yet. */
export async function runNicScenario(
  lab: Lab,
  vars: string,
  { reboot = () => rebootGuest(lab, 'router') } = {},
): Promise<void> {
  const shell = (script: string) => lab.guest('router', script, { trim: true, errexit: true });
  const apply = async (command: string, nics: string) => {
    writeFileSync(lab.manifest, nicManifest(vars, nics));
    expect((await lab.json(command)).nodes).toMatchObject([{ warnings: [] }]);
    const holder = await shell(`sudo ip -o addr | awk '$4 == "10.10.10.10/24" { print $2 }'`);
    await lab.check('provision');
    expect(await shell('cat /var/tmp/interface')).toBe(holder);
  };
  const expectAcrossReboot = async (addresses: unknown[], inventoryName: string) => {
    const facts = `hostname; hostname -f; id -u; cd /sys/class/net; cat swp1/address ${inventoryName}/mtu`;
    const check = async () => {
      await expect.poll(() => addressesOf(lab), { timeout: 60_000, interval: 2000 }).toEqual(addresses);
      expect((await shell(facts)).split('\n')).toEqual(['router', 'router.lab.test', '1000', macs.trunk, '1600']);
    };
    await check();
    await reboot();
    await check();
  };

  await apply('up', firstLayout);
  const unnamed = expect.stringMatching(/^172\.16\.0\.0\/31 /u);
  await expectAcrossReboot(['10.10.10.10/24 eth2', unnamed, '192.168.1.1/28 eth1', 'fd00:1::1/80 eth1'], 'eth2');

  await shell('sudo ip route add 198.51.100.0/24 via 192.168.1.14; echo kept >marker');
  await apply('up', firstLayout);
  expect(await shell('sudo ip route')).toContain('198.51.100.0/24 via 192.168.1.14 dev eth1');

  await apply('reload', secondLayout);
  await expectAcrossReboot(['10.10.10.10/24 eth1', '192.168.1.2/28 eth2', 'fd00:2::1/64 swp1'], 'eth1');

  await apply('reload', '');
  expect(await addressesOf(lab)).toEqual([expect.stringMatching(/^10\.10\.10\.10\/24 /u)]);
  const lines = (await shell('cat marker; ls /etc/paddock')).split('\n');
  expect(lines.filter((line) => !systemScripts.includes(line))).toEqual(['kept']);
}
