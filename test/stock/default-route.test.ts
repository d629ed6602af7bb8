/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { debianSkipReason } from '../lab/debian-image.ts';
import { download, printRoute, throughGateway } from '../lab/default-route.ts';
import { openOutside } from '../lab/outside.ts';
import { expectNoDenials, expectRootShell } from '../lab/root-shell.ts';
import { openStockLab } from '../lab/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';

const manifest = `all:
  vars:
    vm_image: local-stock
    vm_cpu: 1
    vm_mem: 1GiB
    vm_disk: 8GiB
    vm_disks: []
    vm_default_route: inventory
    vm_user_data: user-data.sh
    vm_provision: [{ name: facts, playbook: facts.yml }]
  hosts:
    10.10.10.10: { nodename: box }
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

const playbook = `- hosts: all
  gather_facts: false
  tasks:
    - setup: { gather_subset: ['!all', '!min', network] }
    - copy: { dest: "{{ playbook_dir }}/facts.json", content: "{{ ansible_default_ipv4 | to_json }}" }
      delegate_to: localhost
`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('vm_default_route: inventory', { timeout: 90 * 60_000 }, () => {
    test.each([
      ['debian', 'systemctl restart systemd-networkd'],
      ['rocky', 'nmcli device disconnect $nic && nmcli device connect $nic'],
      ['ubuntu', 'networkctl reconfigure $nic'],
    ] as const)('holds on %s, also after a restart without cloud-init', async (variant, reconfigure) => {
      const lab = await openStockLab({ manifest, variant });
      onTestFinished(() => lab.close());
      const outside = await openOutside(lab.enterNetwork);
      onTestFinished(() => void outside.stop());
      writeFileSync(join(lab.folder, 'user-data.sh'), userData);
      writeFileSync(join(lab.folder, 'facts.yml'), playbook);
      const shell = (script) => lab.guest('box', script, rootShell);
      const findNic = () => shell(`ip -4 -o address show to 10.10.10.10 | awk '{ print $2 }'`);
      const expectBoot = async ({ nodes }) => {
        expect.soft(nodes).toMatchObject([{ warnings: [] }]);
        const facts = JSON.parse(readFileSync(join(lab.folder, 'facts.json'), 'utf8'));
        writeFileSync(join(lab.folder, 'facts.json'), '{}');
        expect.soft(facts).toMatchObject({ address: '10.10.10.10', interface: await findNic() });
        expect.soft(await shell('cat /run/early-route')).toMatch(throughGateway());
        expect.soft(await shell(`${download()}; ${download('10.0.2.2')}`)).toBe('ok\nok');
        expect.soft(await shell('journalctl -b _PID=1 | grep "ordering cycle" || :')).toBe('');
      };
      const expectRouteToReturn = () =>
        expect.poll(() => shell(printRoute), { timeout: 120_000, interval: 2_000 }).toMatch(throughGateway());

      await expectBoot(await lab.json('up'));
      await shell('touch /etc/cloud/cloud-init.disabled');
      const restarted = await lab.json('restart');
      await lab.check('provision --step facts');
      await expectBoot(restarted);

      await shell(`nic=${await findNic()}; ${reconfigure}; sleep 5`);
      await expectRouteToReturn();
      expect(await shell(`${printRoute} from 10.0.2.15`)).toContain('via 10.0.2.2');
      expect(await shell(download())).toBe('ok');

      await expect.soft(expectRootShell(lab, 'box')).resolves.toBeUndefined();
      if (variant === 'rocky') await expectNoDenials(lab, 'box');
    });
  });
});
