/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { expectSkippedCloudInit } from '../lab/guest/cloud-init.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { startServer } from '../lab/network/company-network.ts';
import { withOutsideResolver } from '../lab/network/outside.ts';

// User data would make the boot hook restart systemd-resolved in any case, so the node has none.
const manifest = (vars = '') => `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [], ${vars} }
  hosts:
    10.10.10.10: { nodename: box, vm_boot_timeout: 40m }
`;

const resolveNames = 'resolvectl flush-caches; for name in db.corp.test db; do getent ahostsv4 $name | head -n 1; done';
const bothNames = /^192\.0\.2\.7 .*\n192\.0\.2\.7 /u;
const listServers = "sed -n 's/^nameserver //p' /run/systemd/resolve/resolv.conf";

describe('a guest like Fedora, with NetworkManager and resolved', { timeout: 60 * 60_000 }, () => {
  test("names resolve from the first boot on, with the host's search list and with vm_dns", async () => {
    const lab = await openStockLab({ manifest: manifest(), variant: 'fedora' });
    onTestFinished(() => lab.close());
    const program = join(import.meta.dirname, '../lab/network/name-server.program.ts');
    const server = await startServer(lab, program, ['127.0.0.1']);
    onTestFinished(() => void server.stop());
    const box = (script) => lab.guest('box', script, rootShell);
    const under = withOutsideResolver(lab.folder, 'search corp.test\n');

    expect.soft((await lab.json('up', { under })).nodes).toMatchObject([{ warnings: [] }]);
    expect(await box('systemctl is-active NetworkManager systemd-resolved')).toBe('active\nactive');
    expect.soft(await box(resolveNames), 'the first boot').toMatch(bothNames);
    expect.soft(await box(`nmcli general reload; ${resolveNames}`), 'after a reload').toMatch(bothNames);

    writeFileSync(lab.manifest, manifest('vm_dns: [10.0.2.2], vm_host_ports: [53]'));
    await lab.check('up');
    expect.soft(await box(listServers)).toBe('10.0.2.2');
    expect.soft(await box(resolveNames), 'with vm_dns').toMatch(bothNames);

    writeFileSync(lab.manifest, manifest());
    await lab.check('up');
    expect.soft(await box(listServers)).toBe('10.0.2.3');
    await expectSkippedCloudInit(box, () => lab.check('restart', { under }));
    expect.soft(await box(resolveNames), 'a later boot').toMatch(bothNames);
  });
});
