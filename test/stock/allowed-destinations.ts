// A stock guest with a `vm_internet` list. The lab itself asserts after each boot that no unit has failed.
import { execFileSync } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { checkout } from '../lab/checkout.ts';
import { rootShell } from '../lab/commands.ts';
import { downloadList, fetchFile, openInternet } from '../lab/network/internet.ts';
import { withOutsideResolver } from '../lab/network/outside.ts';
import { stockImage } from '../lab/images/stock-image.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';

export const manifest = (vars = `vm_internet: ${downloadList}`) => `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [], vm_user_data: user-data }
  hosts:
    10.10.10.10: { nodename: box, ${vars} }
`;

const userData = {
  bootcmd: [
    `if ip address | grep -q 10.0.2.15; then ${fetchFile('files.example.test')}; else echo offline; fi >/root/early || true`,
  ],
  runcmd: [`${fetchFile('files.example.test')} >/root/late`],
};

/** Checks that user data has downloaded a file, and installs the packages with apt from a listed name. */
export async function bootWithList(variant, packages) {
  const image = stockImage(variant);
  const repository = join(dirname(image), [basename(image, '.qcow2'), ...packages].join('+'));
  const download = ['sh', join(checkout, 'test/lab/packages/download.sh'), repository, ...packages];
  execFileSync('flock', [`${repository}.lock`, 'env', 'SUITE=trixie', ...download]);
  const plain = await openStockLab({ manifest: manifest(), variant });
  onTestFinished(() => plain.close());
  const lab = plain.with({ under: withOutsideResolver(plain.folder) });
  const served = lab.folder;
  const internet = await openInternet(lab.enterNetwork, served);
  onTestFinished(() => void internet.stop());
  symlinkSync(repository, join(served, 'debian'));
  writeFileSync(join(lab.folder, 'user-data'), `#cloud-config\n${JSON.stringify(userData)}\n`);
  const box = (script) => lab.guest('box', script, rootShell);

  await lab.check('up');
  // Debian's NetworkManager starts after bootcmd, so no node of that stand-in has an address then.
  expect
    .soft(await box('cat /root/early /root/late'))
    .toBe(`${variant === 'rocky' ? 'offline' : 'contents'}\ncontents`);
  await box(`echo 'deb [trusted=yes] http://files.example.test/debian ./' >/etc/apt/sources.list
    rm -f /var/lib/man-db/auto-update
    apt-get update
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${packages.join(' ')}`);
  const { refused } = await lab.json('logs --source network');
  expect.soft(refused.filter(({ destination }) => destination !== '(time services)')).toEqual([]);
  const expectFiltered = () => internet.expectFiltered(lab, ['tcp [2001:db8::9]:8443']);
  await expectFiltered();
  return { lab, box, served, expectFiltered };
}
