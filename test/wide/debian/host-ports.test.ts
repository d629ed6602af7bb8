// A Debian guest without a network setting reaches the outside, but not the host's loopback interface.
/** @module-tag root */
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { prepareDebianImage } from '../../lab/images/debian-image.ts';
import { download, expectGateway } from '../../lab/network/default-route.ts';
import { openOutside, withOutsideResolver } from '../../lab/network/outside.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { downloadPackages } from '../../lab/packages/package-proxy.ts';
import { openUpgradeLab, unfilteredNode } from '../../lab/releases/upgrade-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

const timeout = 60 * 60_000;
const manifest = (vars = '') => `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 4GiB, vm_disks: [], vm_boot_timeout: 40m, ${vars} }
  hosts:
    10.10.10.10: { nodename: box }
`;
const withResolver = () => withOutsideResolver(temporaryDirectory('paddock-resolver-'), 'search corp.test\n');
const installHello = `echo 'deb [trusted=yes] http://outside.corp.test:8081/ ./' >/tmp/test.list
apt='apt-get -qy -o Dir::Etc::SourceList=/tmp/test.list -o Dir::Etc::SourceParts=/dev/null'
$apt update >&2 && $apt install hello >&2 && hello`;

async function openServers(lab: Lab) {
  const outside = await openOutside(lab.enterNetwork);
  const serve = ['python3', '-m', 'http.server', '--bind', '192.0.2.9', '8081'];
  const options = { cwd: downloadPackages(['hello']), env: process.env, timeoutMs: timeout };
  const repository = spawnCommand([...lab.enterNetwork, ...serve], options);
  onTestFinished(() => {
    outside.stop();
    repository.child.kill();
  });
  const box = (script: string) => lab.guest('box', script, { sudo: true, timeoutMs: timeout });
  const expectFiltered = async () => {
    await expectGateway(box);
    expect(await box(`${download('outside.corp.test')}; ${download('10.0.2.2')} 2>&1 || :`)).toMatch(
      /^ok\n.*No route/u,
    );
    // The resolver must stay silent, because the servers' logs are compared.
    await box('systemctl stop systemd-resolved');
    await outside.expectFiltered(box);
    await box('systemctl start systemd-resolved');
  };
  return { box, expectFiltered };
}

test('a new node installs a package, and reaches only the listed ports of the host', { timeout }, async () => {
  const options = { manifest: manifest(), cache: prepareDebianImage(), isolateNetwork: true, checkUnits: true };
  const lab = openLab(options).with({ timeoutMs: timeout, under: withResolver() });
  onTestFinished(() => lab.close());
  const { box, expectFiltered } = await openServers(lab);
  expect((await lab.json('up')).nodes).toMatchObject([{ warnings: [] }]);
  expect(await box(installHello)).toBe('Hello, world!\n');
  expect(await box(download('outside')), 'the search list').toBe('ok\n');

  writeFileSync(lab.manifest, manifest('vm_host_ports: [8080]'));
  await lab.check('up');
  expect(await box(download('host.paddock.internal'))).toBe('ok\n');
  await box('systemctl restart systemd-networkd; sleep 20');
  await expect.poll(() => box(`${download('10.0.2.2')} || :`), { timeout: 300_000 }).toBe('ok\n');

  writeFileSync(lab.manifest, manifest());
  await lab.check('up');
  await expectFiltered();
});

test('a node of 0.10 is filtered after a restore of its memory, and after a restart', { timeout }, async () => {
  const settings = manifest('vm_dns: [192.0.2.9]');
  const upgrade = openUpgradeLab('0.10.0', settings, { isolateNetwork: true, under: withResolver() });
  const { lab, released, current, expectNoDrift } = upgrade;
  cpSync(join(prepareDebianImage(), 'images'), join(lab.env['PADDOCK_CACHE'], 'images'), {
    recursive: true,
    force: false,
  });
  const { box, expectFiltered } = await openServers(lab);
  await released('up');
  await released('snapshot', 'save', 'old');

  await expectNoDrift(['box']);
  for (const command of ['up', 'status'])
    expect((await lab.json(command, { timeoutMs: timeout })).nodes).toMatchObject([unfilteredNode]);
  expect(await box(`${download('outside.corp.test')}; ${download('host.paddock.internal')}`)).toBe('ok\nok\n');

  await current('snapshot', 'restore', 'old', '--yes');
  expect(await box(installHello)).toBe('Hello, world!\n');
  await expectFiltered();

  await current('restart');
  await expectNoDrift(['box']);
  expect(await box('resolvectl dns private0')).toMatch(/: 192\.0\.2\.9$/mu);
  await expectFiltered();
});
