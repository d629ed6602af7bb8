/** @module-tag root */
// The lab itself asserts after each command that no unit has failed.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { asUser } from '../lab/hosts/test-host.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { startServer } from '../lab/network/company-network.ts';
import { withOutsideResolver } from '../lab/network/outside.ts';
import type { Lab } from '../lab/open-lab.ts';
import { createSharedDirectory, expectWorkingShare, manifestWith9p } from '../lab/shares/9p-scenario.ts';

const timeout = 60 * 60_000;
const manifest = (vars = {}) =>
  manifestWith9p({ vm_image: 'local-stock', vm_mem: '1GiB', vm_disk: '8GiB', vm_boot_timeout: '40m', ...vars });

const resolveShortName = 'getent ahostsv4 db || echo unknown';
const findNic = `nic=$(ip -4 -o address show to 10.0.2.15 | awk '{ print $2 }')`;
const reloadNetwork = `${findNic}; resolvectl revert $nic; networkctl reload; sleep 3
/lib/systemd/systemd-networkd-wait-online --interface $nic:routable --ipv4`;
const imitateEarlierRelease = `sed -i /^UseDomains=/d /run/systemd/network/*.network
sed -i '/^stage system /d' /var/lib/paddock/ready
${reloadNetwork}`;

describe('a Debian 13 guest with the full kernel and a 9p share of an ordinary user', { timeout }, () => {
  let lab: Lab;
  let nameServer: { stop: () => void };
  /** Only root can replace the host's resolv.conf, so these commands become the user afterwards. */
  let withResolver: Lab;
  const inGuest = (script: string) => lab.guest('meta', script, rootShell);

  beforeAll(async () => {
    lab = await openStockLab({ manifest: manifest(), variant: 'generic', ordinaryUser: true });
    createSharedDirectory(lab);
    const program = join(import.meta.dirname, '../lab/network/name-server.program.ts');
    nameServer = await startServer(lab, program, ['127.0.0.1']);
    const under = [...withOutsideResolver(lab.folder, 'search corp.test\n'), ...asUser(lab.uid, lab.gid)];
    withResolver = lab.with({ asRoot: true, under });
    await withResolver.check('up');
  }, timeout);
  afterAll(async () => {
    nameServer?.stop();
    await lab.close();
  });

  test("uses the host's search list, also with vm_dns", async () => {
    expect(lab.state().nodes['meta']?.guest?.warnings).toEqual([]);
    expect(await inGuest(resolveShortName)).toContain('192.0.2.7');
    writeFileSync(lab.manifest, manifest({ vm_dns: ['10.0.2.2'], vm_host_ports: [53] }));
    await lab.check('up');
    expect(await inGuest(`resolvectl dns; ${resolveShortName}`)).toMatch(/10\.0\.2\.2[^]*192\.0\.2\.7/u);
  });

  test('takes the search list from DHCP on the management route, also after an upgrade', async () => {
    writeFileSync(lab.manifest, manifest({ vm_default_route: 'management' }));
    await withResolver.check('reload');
    await lab.check('up');
    expect(await inGuest(`${imitateEarlierRelease}; ${resolveShortName}`)).toBe('unknown');
    await lab.check('up');
    expect(await inGuest(resolveShortName)).toContain('192.0.2.7');
    expect(await inGuest(`${reloadNetwork}; ${resolveShortName}`), 'its stored setting').toContain('192.0.2.7');
  });

  test('returns the share to the namespace of a service, which still cannot write to it', async () => {
    await inGuest('systemd-run --unit reader -p ProtectSystem=strict -p RequiresMountsFor=/src sleep infinity');
    const read = 'nsenter -m -t "$(systemctl show -P MainPID reader)" sh -ec "ls /src; ! touch /src/new"';
    for (const line of ['snapshot save service', 'snapshot restore service --yes']) {
      await lab.check(line);
      await expectWorkingShare(lab, line);
      expect(await inGuest(read), line).toBe('from-guest\nfrom-host');
    }
    await inGuest('systemctl stop reader');
  });

  test('does not unmount the share below a service that works in it', async () => {
    await inGuest('systemd-run --unit worker -p PrivateTmp=yes --working-directory /src sleep infinity');
    const { json } = await lab.runJson('suspend');
    await inGuest('systemctl stop worker');
    expect(json).toMatchObject({ left: 'nothing', message: expect.stringMatching(/worker\.service .* uses \/src/u) });
  });

  test('ends a lock-out by AllowUsers with the printed repair', async () => {
    await inGuest('echo AllowUsers other >/etc/ssh/sshd_config.d/50-test.conf; systemctl reload ssh; sleep 5');
    const { nodes } = await lab.json('status --check --exit-code', { exit: 10 });
    const [, script] = /^paddock console --root meta --run '(.*)'$/u.exec(nodes[0].warningDetails[0].next[0]);
    await lab.check(['console', '--root', 'meta', '--run', script]);
    await lab.check('status --check --exit-code');
  });
});
