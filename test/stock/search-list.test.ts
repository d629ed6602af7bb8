/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { startServer } from '../lab/network/company-network.ts';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { withOutsideResolver } from '../lab/network/outside.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';

const manifest = (vars = '') => `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [], ${vars} }
  hosts:
    10.10.10.10: { nodename: box, vm_boot_timeout: 40m }
`;

const resolveShortName = 'getent ahostsv4 db || echo unknown';
const findNic = `nic=$(ip -4 -o address show to 10.0.2.15 | awk '{ print $2 }')`;
const reloadNetwork = `${findNic}; resolvectl revert $nic; networkctl reload; sleep 3
/lib/systemd/systemd-networkd-wait-online --interface $nic:routable --ipv4`;
const imitateEarlierRelease = `sed -i /^UseDomains=/d /run/systemd/network/*.network
sed -i '/^stage system /d' /var/lib/paddock/ready
${reloadNetwork}`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a Debian guest', { timeout: 60 * 60_000 }, () => {
    test("uses the host's search list, and the printed repair ends a lock-out by AllowUsers", async () => {
      const lab = await openStockLab({ manifest: manifest() });
      onTestFinished(() => lab.close());
      const server = await startServer(lab, join(import.meta.dirname, '../lab/network/name-server.program.ts'), [
        '127.0.0.1',
      ]);
      onTestFinished(() => void server.stop());
      const box = (script) => lab.guest('box', script, rootShell);
      const under = withOutsideResolver(lab.folder, 'search corp.test\n');

      expect.soft((await lab.json('up', { under })).nodes).toMatchObject([{ warnings: [] }]);
      expect.soft(await box(resolveShortName), 'a new node').toContain('192.0.2.7');

      writeFileSync(lab.manifest, manifest('vm_dns: [10.0.2.2], vm_host_ports: [53]'));
      await lab.check('up');
      expect.soft(await box(`resolvectl dns; ${resolveShortName}`)).toMatch(/10\.0\.2\.2[^]*192\.0\.2\.7/u);

      // Only this route takes the list from DHCP.
      writeFileSync(lab.manifest, manifest('vm_default_route: management'));
      await lab.check('reload', { under });
      await lab.check('up');
      expect.soft(await box(`${imitateEarlierRelease}; ${resolveShortName}`)).toBe('unknown');
      await lab.check('up');
      expect.soft(await box(resolveShortName), 'an existing node').toContain('192.0.2.7');
      expect.soft(await box(`${reloadNetwork}; ${resolveShortName}`), 'its stored setting').toContain('192.0.2.7');

      await box('echo AllowUsers other >/etc/ssh/sshd_config.d/50-test.conf; systemctl reload ssh; sleep 5');
      const { nodes } = await lab.json('status --check --exit-code', { exit: 10 });
      const [, script] = /^paddock console --root box --run '(.*)'$/u.exec(nodes[0].warningDetails[0].next[0]);
      await lab.check(['console', '--root', 'box', '--run', script]);
      await lab.check('status --check --exit-code');
    });
  });
});
