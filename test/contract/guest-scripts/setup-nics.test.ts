import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { nicFilesRevision } from '../../../src/core/guest/nics.ts';
import { firstRows } from '../../setup/tiers.ts';
import { openRoot, readScripts } from './guest-root.ts';

const macs = ['52:54:00:00:00:01', '52:54:00:00:00:02', '52:54:00:00:00:03'] as const;
const managementMac = '52:54:00:00:00:ff';
const nics = [`${macs[0]} wan0 10.10.10.10/24`, `${macs[1]} - 192.168.1.1/28`, `${macs[2]} swp1`];
const linesOf = (all: readonly string[]) => all.map((nic) => `nic ${nic}\n`).join('');

const netplanFile = 'etc/netplan/60-paddock.yaml';
const unmanagedFile = 'etc/systemd/network/zz-paddock-525400000003.network';
const profileFile = 'etc/NetworkManager/system-connections/paddock-525400000001.nmconnection';
const reset = 'systemctl reset-failed NetworkManager-wait-online.service systemd-networkd-wait-online.service';

/** The netplan file that release 0.4 wrote for `nics`. */
const releasedNetplan = `network:
  version: 2
  ethernets:
    "wan0":
      match: {macaddress: "${macs[0]}"}
      critical: true
      addresses:
        - "10.10.10.10/24"
    "nic-525400000002":
      match: {macaddress: "${macs[1]}"}
      critical: true
      addresses:
        - "192.168.1.1/28"
`;

/** A directory that simulates a guest with three NICs. Its programs record the calls that change something. */
function openGuest(manager: 'netplan' | 'systemd-networkd' | 'NetworkManager' | 'networking.service' | 'wicked') {
  const { root, write, read, has, remove } = openRoot();
  for (const path of ['run/systemd/system', 'etc/systemd/system/multi-user.target.wants', 'etc/systemd/network'])
    mkdirSync(join(root, path), { recursive: true });
  for (const path of ['conf.d', 'system-connections'])
    mkdirSync(join(root, 'etc/NetworkManager', path), { recursive: true });
  if (manager === 'netplan') write('etc/netplan/50-cloud-init.yaml', '');
  for (const [index, mac] of macs.entries()) {
    for (const [file, text] of Object.entries({ address: mac, device: '', flags: '0x1002' }))
      write(`sys/class/net/ens${index}/${file}`, `${text}\n`);
  }
  // The management NIC. As in sysfs, its name on the bus follows a rename.
  const bus = 'sys/bus/pci/devices/0000:00:01.0/virtio0/net';
  write(`${bus}/eth0`, '');
  for (const [file, text] of Object.entries({ address: managementMac, device: '', flags: '0x1003' }))
    write(`sys/class/net/eth0/${file}`, `${text}\n`);
  write('addresses', ' 10.10.10.10/24 192.168.1.1/28 \n');
  write('verbs', '  list\n  reload\n');
  const record = `echo "\${0##*/} $*" >>${root}/calls`;
  const active = manager === 'netplan' ? 'systemd-networkd' : manager;
  const programs = {
    netplan: record,
    networkctl: `[ "$1" != --help ] || exec cat ${root}/verbs\n${record}`,
    nmcli: record,
    systemctl: `[ "$1" = -q ] || { ${record}; exit; }\n[ "$3" = ${active} ] || [ "$3" = dbus ]`,
    ip: `[ "$1" != -o ] || exec cat ${root}/addresses
${record}
[ "$5" = name ] || exit 0
cd ${root}/sys/class/net && mv -T "$4" "$6" && cd ${root}/${bus} || exit
[ ! -e "$4" ] || mv "$4" "$6"`,
    sleep: '',
  };
  for (const [name, body] of Object.entries(programs)) write(`bin/${name}`, `#!/bin/sh\n${body}\n`);
  const script = readScripts(...guestScripts.nics)
    .replaceAll(/\/(?:etc|run|sys)\//gu, `${root}$&`)
    .replaceAll(' 0:0', ` ${process.getuid()}:${process.getgid()}`);
  write('script', `set -u\n${script}\nconfigure_nics "$1"\n`);
  return {
    write,
    read,
    has,
    list: (path: string) => readdirSync(join(root, path)),
    remove,
    ethernets: () => parse(read(netplanFile)).network.ethernets,
    macOf: (name: string) => read(`sys/class/net/${name}/address`).trim(),
    /** Returns the calls. */
    configure(all: readonly string[]) {
      write('calls', '');
      const env = { PATH: `${root}/bin:${process.env['PATH']}` };
      execFileSync('sh', [join(root, 'script'), linesOf(all)], { env, timeout: 60_000 });
      return read('calls').split('\n').slice(0, -1);
    },
  };
}

/** A guest whose NICs release 0.4 has configured, and whose user has since moved the addresses elsewhere. */
function openReleasedGuest(manager: Parameters<typeof openGuest>[0]) {
  const guest = openGuest(manager);
  for (const path of ['etc/paddock/nics', 'etc/paddock/nics.done']) guest.write(path, linesOf(nics));
  if (manager === 'netplan') guest.write(netplanFile, releasedNetplan);
  guest.write('addresses', '');
  return guest;
}

describe.skipIf(process.platform !== 'linux')('the setup of NICs', () => {
  it('lets netplan wait for no NIC that can be renamed, and gives the inventory NIC one entry', () => {
    const guest = openGuest('netplan');
    guest.configure(nics);
    const common = { critical: true, optional: true };
    expect(guest.ethernets()).toEqual({
      wan0: { ...common, match: { macaddress: macs[0] }, addresses: ['10.10.10.10/24'] },
      'nic-525400000002': { ...common, match: { macaddress: macs[1] }, addresses: ['192.168.1.1/28'] },
      private0: { optional: true, match: { macaddress: '01:00:00:00:00:00' } },
    });
  });

  it('leaves the configuration alone while a NIC has no address because it has no carrier', () => {
    const guest = openGuest('netplan');
    guest.configure(nics);
    guest.write('addresses', ' 10.10.10.10/24 \n');
    guest.write('sys/class/net/ens1/carrier', '0\n');
    expect(guest.configure(nics)).toEqual([]);
  });

  it.each(
    firstRows(1, [
      ['the inventory NIC', ['private0', '-'], macs[0]],
      ['another NIC', ['-', 'private0'], '01:00:00:00:00:00'],
    ]),
  )("keeps cloud-init's address off other NICs if %s is named private0", (_, [first, second], macaddress) => {
    const guest = openGuest('netplan');
    guest.configure([`${macs[0]} ${first} 10.10.10.10/24`, `${macs[1]} ${second} 192.168.1.1/28`]);
    expect(guest.ethernets()).toMatchObject({
      private0: { optional: true, match: { macaddress } },
      'nic-525400000002': { addresses: ['192.168.1.1/28'] },
    });
  });

  it.each(firstRows(1, ['netplan', 'systemd-networkd'] as const))(
    'keeps DHCP off a NIC while it has no address: %s',
    (manager) => {
      const guest = openGuest(manager);
      const fallbacks = () => guest.list('etc/systemd/network').filter((name) => name.startsWith('zz'));
      expect(guest.configure(nics)).toContain('networkctl reload');
      expect(fallbacks()).toEqual(['zz-paddock-525400000003.network']);
      expect(guest.read(unmanagedFile)).toBe(
        `[Match]\nMACAddress=${macs[2]}\nDriver=virtio_net\n\n[Link]\nUnmanaged=yes\n`,
      );
      guest.configure([nics[0], `${macs[1]} -`, `${macs[2]} swp1 192.168.1.1/28`]);
      expect(fallbacks()).toEqual(['zz-paddock-525400000002.network']);
    },
  );

  it.each(firstRows(1, ['netplan', 'systemd-networkd'] as const))(
    'removes all of its files with the last NIC: %s',
    (manager) => {
      const guest = openGuest(manager);
      guest.configure(nics);
      guest.configure([]);
      expect([...guest.list('etc/systemd/network'), ...guest.list('etc/paddock')]).toEqual([]);
      expect(guest.has(netplanFile)).toBe(false);
    },
  );

  it('restarts a systemd-networkd that cannot reload', () => {
    const guest = openGuest('netplan');
    guest.write('verbs', '  list\n');
    expect(guest.configure(nics).filter((call) => /^networkctl|restart/u.test(call))).toEqual([
      'systemctl --no-block try-restart systemd-networkd',
    ]);
  });

  it('restarts a systemd-networkd whose reload fails', () => {
    const guest = openGuest('systemd-networkd');
    guest.write('bin/networkctl', '#!/bin/sh\n[ "$1" = --help ] && echo reload\n');
    expect(guest.configure(nics)).toContain('systemctl --no-block try-restart systemd-networkd');
  });

  it('resets a failed wait for the network only when it has changed the configuration', () => {
    const guest = openGuest('NetworkManager');
    expect(guest.configure(nics).at(-1)).toBe(reset);
    expect(guest.configure(nics)).toEqual([]);
  });

  it('adds the addresses without a pause if NetworkManager has not started', () => {
    const guest = openGuest('NetworkManager');
    guest.write('bin/systemctl', '#!/bin/sh\n[ "$2" != is-active ]\n');
    guest.write('addresses', '');
    const ip = guest.read('bin/ip');
    const [, addresses] = /exec cat (\S+)/u.exec(ip);
    guest.write('bin/ip', ip.replace('\n', `\n[ "$1 $2" != 'addr add' ] || echo " $3 " >>${addresses}\n`));
    guest.write('bin/sleep', `#!/bin/sh\ntouch ${addresses}.paused\n`);
    expect(guest.configure(nics)).toContain('ip addr add 192.168.1.1/28 dev ens1');
    expect(guest.has('addresses.paused')).toBe(false);
  });

  it('makes NetworkManager take over the NICs that get their addresses before it starts', () => {
    const guest = openGuest('NetworkManager');
    guest.configure(nics);
    expect(guest.read('etc/NetworkManager/conf.d/60-paddock-nics.conf')).toContain(
      `[device-paddock]\nmatch-device=mac:${macs[0]},mac:${macs[1]}\nkeep-configuration=no\n`,
    );
  });

  describe('in a node of release 0.4', () => {
    it('writes the files of a new node, and leaves the running network alone', () => {
      const [fresh, released] = [openGuest('netplan'), openReleasedGuest('netplan')];
      fresh.configure(nics);
      expect(released.configure(nics)).toEqual([reset]);
      for (const path of [netplanFile, unmanagedFile]) expect(released.read(path)).toBe(fresh.read(path));
      expect(released.read('etc/paddock/nics.done')).toBe(`${nicFilesRevision}\n${linesOf(nics)}`);
    });

    it('keeps an edited netplan file', () => {
      const guest = openReleasedGuest('netplan');
      guest.write(netplanFile, `${releasedNetplan}      mtu: 9000\n`);
      guest.configure(nics);
      expect(guest.read(netplanFile)).toBe(`${releasedNetplan}      mtu: 9000\n`);
    });

    it('does not bring back a deleted netplan file', () => {
      const guest = openReleasedGuest('netplan');
      guest.remove(netplanFile);
      guest.configure(nics);
      expect(guest.has(netplanFile)).toBe(false);
    });

    it('keeps a modified NetworkManager profile', () => {
      const guest = openReleasedGuest('NetworkManager');
      guest.write(profileFile, 'modified\n');
      expect(guest.configure(nics)).toEqual([reset]);
      expect(guest.read(profileFile)).toBe('modified\n');
    });
  });
});

describe.skipIf(process.platform !== 'linux')('the name of the management NIC', () => {
  const takeName = [`${macs[0]} eth0 10.10.10.10/24`];
  const rename = 'ip link set dev eth0 name mgmt0';

  it('changes only while another NIC needs it', () => {
    const guest = openGuest('netplan');
    expect(guest.configure(nics).join()).not.toMatch(/eth0|mgmt0/u);
    guest.configure(takeName);
    expect(['mgmt0', 'eth0'].map(guest.macOf)).toEqual([managementMac, macs[0]]);
    expect(guest.configure(takeName)).toEqual([]);
    expect(guest.configure([`${macs[0]} - 10.10.10.10/24`, `${macs[1]} eth0`]).join()).not.toContain('mgmt0');
    expect(guest.macOf('eth0')).toBe(macs[1]);
    expect(guest.configure([])).toContain('ip link property add dev eth0 altname mgmt0');
    expect(guest.macOf('eth0')).toBe(managementMac);
  });

  it.each(
    firstRows(1, [
      {
        manager: 'systemd-networkd',
        file: 'etc/systemd/network/10-cloud-init-eth0.network',
        before: `[Match]\nMACAddress=${managementMac}\nName=eth0\n`,
        after: `[Match]\nMACAddress=${managementMac}\nDriver=virtio_net\n`,
        order: ['networkctl reload', rename, 'networkctl reload'],
      },
      {
        manager: 'NetworkManager',
        file: 'etc/sysconfig/network-scripts/ifcfg-eth0',
        before: `# Created by cloud-init\nDEVICE=eth0\nHWADDR=${managementMac}\n`,
        after: `# Created by cloud-init\nHWADDR=${managementMac}\n`,
        order: ['nmcli connection reload', rename, 'nmcli connection reload'],
      },
      {
        manager: 'networking.service',
        file: 'etc/network/interfaces.d/50-cloud-init',
        before: 'auto eth0\niface eth0 inet dhcp\n',
        after: `auto mac/${managementMac}/1=eth0\niface eth0 inet dhcp\n`,
        order: ['systemctl stop networking.service', rename, 'systemctl start networking.service'],
      },
    ]),
  )('no longer selects the configuration of $manager', ({ manager, file, before, after, order }) => {
    const guest = openGuest(manager);
    guest.write(file, before);
    expect(guest.configure(takeName).filter((call) => order.includes(call))).toEqual(order);
    expect(guest.read(file)).toBe(after);
  });

  it('stays, also at the next boot, under an unknown network manager', () => {
    const guest = openGuest('wicked');
    guest.configure(nics);
    expect(() => guest.configure(takeName)).toThrow('Command failed');
    expect(guest.read('calls')).toBe('');
    expect(guest.read('etc/paddock/nics')).toBe(linesOf(nics));
  });
});
