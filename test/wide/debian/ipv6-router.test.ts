// A boot waits for neither a router nor duplicate address detection, and both still work afterwards.
/** @module-tag root */
import { expect, onTestFinished, test } from 'vitest';
import { prepareDebianImage } from '../../lab/images/debian-image.ts';
import { openLab } from '../../lab/open-lab.ts';

const manifest = `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 512MiB, vm_disk: 4GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: router }
    10.10.10.11: { nodename: peer }
`;
const device = `device=$(ip -o link show private0 | cut -d: -f2 | tr -d ' ')`;
const becomeRouter = `set -e; ${device}
sudo ip address add 2001:db8:5::1/64 dev $device nodad
directory=/etc/systemd/network/10-cloud-init-$device.network.d
sudo mkdir -p $directory
printf '%s\\n' '[Network]' IPv6SendRA=yes IPv6AcceptRA=no KeepConfiguration=static '[IPv6Prefix]' Prefix=2001:db8:5::/64 |
  sudo tee $directory/router.conf
sudo networkctl reload`;
const detection = `${device}; cd /proc/sys/net/ipv6/conf; cat default/accept_dad $device/accept_dad`;

test('a node takes its address from a router in the lab, also after a restart', { timeout: 30 * 60_000 }, async () => {
  const options = { manifest, cache: prepareDebianImage(), isolateNetwork: true, checkUnits: true };
  const lab = openLab(options).with({ timeoutMs: 15 * 60_000 });
  onTestFinished(() => lab.close());
  const addresses = () => lab.guest('peer', 'ip -6 address show dev private0');
  const expectAdvertised = () => expect.poll(addresses, { interval: 2000 }).toMatch(/inet6 2001:db8:5:.* dynamic/u);

  await lab.check('up');
  expect(await lab.guest('peer', 'ip -6 route show default dev private0')).toBe('');
  expect(await lab.guest('peer', detection)).toBe('1\n1\n');
  expect(await lab.guest('peer', `sudo systemctl restart systemd-sysctl; ${detection}`)).toBe('1\n1\n');
  await lab.guest('router', becomeRouter);
  await expectAdvertised();

  await lab.check('restart peer');
  await expectAdvertised();
  expect(await lab.guest('peer', 'ip -6 route show default')).toMatch(/via fe80::5054:.* proto ra/u);
  await lab.guest('peer', 'sudo ip address add 2001:db8:5::1/64 dev private0');
  await expect.poll(addresses, { interval: 2000 }).toMatch(/2001:db8:5::1\/64 .*dadfailed/u);
});
