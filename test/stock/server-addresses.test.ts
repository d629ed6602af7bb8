/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import type { Lab } from '../lab/open-lab.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';

const manifest = `all:
  vars:
    vm_image: local-stock
    vm_cpu: 1
    vm_mem: 1GiB
    vm_disk: 8GiB
    vm_disks: []
    vm_ansible: { local_tasks: true }
    vm_provision: [{ name: facts, playbook: facts.yml, manual: true }]
  hosts:
    10.10.10.10:
      nodename: web
      vm_interface: eth0
      vm_server_addresses: [203.0.113.11/26, '2001:db8::11/64']
      vm_user_data: user-data.yml
`;

const printAddresses = 'ip -o address show scope global -tentative';
const addresses = ['mgmt0 10.0.2.15/24', 'eth0 203.0.113.11/26', 'eth0 10.10.10.10/24', 'eth0 2001:db8::11/64'];

/** Installs a service that records the addresses at its start. SELinux does not let ip write the file itself. */
const userData = `#cloud-config
bootcmd:
  - |
    cd /etc/systemd/system
    if [ ! -e early.service ]; then
      printf '%s\\n' '[Unit]' After=network.target '[Service]' \\
        "ExecStart=/bin/sh -c '${printAddresses} | cat >/run/early-addresses'" >early.service
      ln -s ../early.service multi-user.target.wants/
      systemctl --no-block start early.service
    fi
`;

const playbook = `- hosts: all
  gather_facts: false
  tasks:
    - setup: { gather_subset: ['!all', '!min', network] }
    - copy: { dest: "{{ playbook_dir }}/facts.json", content: "{{ ansible_facts | to_json }}" }
      delegate_to: localhost
`;

const managers = [
  { variant: 'rocky', unit: 'NetworkManager' },
  { variant: 'debian', unit: 'systemd-networkd' },
] as const;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('if the management NIC is eth0', { timeout: 60 * 60_000 }, () => {
    test.each(managers)(
      '$variant gives that name and the server addresses to the inventory NIC',
      async ({ variant, unit }) => {
        const lab = await openStockLab({ manifest, variant, kernelNames: true });
        onTestFinished(() => lab.close());
        writeFileSync(join(lab.folder, 'user-data.yml'), userData);
        writeFileSync(join(lab.folder, 'facts.yml'), playbook);
        const shell = (script: string) => lab.guest('web', script, { sudo: true });

        for (const command of ['up', 'restart']) {
          expect.soft(await lab.json(command).catch(String), command).toMatchObject({ nodes: [{ warnings: [] }] });
          expect.soft(await shell('dmesg | grep renamed || :'), command).toContain('mgmt0: renamed from eth0');
          const early = parseAddresses(await shell('cat /run/early-addresses || :'));
          expect.soft(early, `early in ${command}`).toEqual(expect.arrayContaining(addresses.slice(1)));
          await expectNetwork(lab, unit, command);
        }
        await shell(`systemctl restart ${unit} && systemctl restart ${unit}-wait-online`);
        await expectNetwork(lab, unit, `restart of ${unit}`);
      },
    );
  });
});

async function expectNetwork(lab: Lab, unit: string, phase: string) {
  const file = join(lab.folder, 'facts.json');
  writeFileSync(file, '{}');
  expect.soft(await lab.check('provision --step facts').catch(String), phase).toMatchObject({ exit: 0 });
  expect.soft(JSON.parse(readFileSync(file, 'utf8')), phase).toMatchObject({
    default_ipv4: { interface: 'eth0', address: '203.0.113.11', netmask: '255.255.255.192' },
    default_ipv6: { interface: 'eth0', address: '2001:db8::11', prefix: '64' },
    eth0: { ipv4: { address: '203.0.113.11' } },
  });
  expect.soft(parseAddresses(await lab.guest('web', printAddresses, rootShell)), phase).toEqual(addresses);
  // A boot takes minutes, so each run leaves the evidence that a failure would need.
  const report = `cat /run/early-addresses; ip address; ip route; ip -6 route
journalctl -b -n 80 -o short-monotonic -u ${unit} -u 'paddock-*' -u early`;
  process.stdout.write(`After ${phase}:\n${await lab.guest('web', report, { sudo: true })}\n`);
}

function parseAddresses(listing: string): string[] {
  return [...listing.matchAll(/^\d+: (\S+) +inet6? (\S+)/gmu)].map(([, name, address]) => `${name} ${address}`);
}
