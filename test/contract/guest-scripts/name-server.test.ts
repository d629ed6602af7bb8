import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { openRoot, readScripts } from './guest-root.ts';

const dropIn = (network) => `etc/systemd/network/${network}.network.d/00-paddock-name-server.conf`;
const managedBy = (network) => ({ 'run/systemd/netif/links/3': `NETWORK_FILE=/run/network/${network}.network\n` });
const fallback = 'etc/systemd/resolved.conf.d/paddock.conf';
const bus = { 'run/dbus/system_bus_socket': '' };

/** A directory that simulates a guest with a list and systemd-resolved. */
function openGuest() {
  const { root, write, has, read: readFile } = openRoot();
  const record = `echo "\${0##*/} $*" >>${root}/calls`;
  const defaults = {
    calls: '',
    'run/paddock-filter': '10.0.2.4:10.10.10.10\n',
    'run/systemd/resolve/resolv.conf': '',
    'etc/resolv.conf': 'nameserver 127.0.0.53\n',
    'sys/class/net/ens3/ifindex': '3\n',
    'bin/ip': `#!/bin/sh\n[ "$3" != addr ] || echo '3: ens3 inet 10.10.10.10/24'`,
    'bin/networkctl': `#!/bin/sh\n${record}`,
    'bin/systemctl': `#!/bin/sh\n${record}`,
  };
  const functions = readScripts('boot-route', 'boot-addresses', 'system-route', 'set-up-system').replaceAll(
    /\/(?:etc|run|sys)\//gu,
    `${root}$&`,
  );
  const read = (path) => (has(path) ? readFile(path) : null);
  /** Adds the files, runs the command and returns the calls that change the guest's resolver. */
  function run(command, files = {}) {
    for (const [path, text] of Object.entries({ ...defaults, ...files })) write(path, text);
    execFileSync(
      'sh',
      ['-uc', `${functions}\nhas_systemd() { :; }; print_wait_function() { :; }\n${command}`, '/dev/null'],
      { env: { NL: '\n', PATH: `${root}/bin:${process.env['PATH']}` } },
    );
    return read('calls');
  }
  return { read, run };
}

describe.skipIf(process.platform !== 'linux')('the name server of a node behind the gateway', () => {
  it("joins the link's current network file once D-Bus runs, and leaves with the list", () => {
    const guest = openGuest();
    expect(guest.run('route_main add', managedBy('first'))).toBe('');
    expect(guest.run('route_main add', bus)).toBe('networkctl reload\n');
    expect(guest.read(dropIn('first'))).toContain('\nDNS=10.0.2.3\n');
    expect(guest.run('route_main add')).toBe('');

    expect(guest.run('route_main add', managedBy('renamed'))).toBe('networkctl reload\n');
    expect(guest.read(dropIn('renamed'))).toBe(guest.read(dropIn('first')));

    expect(guest.run('remove_link_server')).toBe('networkctl reload\n');
    expect([guest.read(dropIn('first')), guest.read(dropIn('renamed'))]).toEqual([null, null]);
    expect(guest.run('remove_link_server')).toBe('');
  });

  it('does not return to a closed node that continues from the memory of an open one', () => {
    const guest = openGuest();
    const files = {
      ...bus,
      ...managedBy('first'),
      'sys/class/dmi/id/chassis_asset_tag': 'paddock-route:10.0.2.4:10.10.10.10\n',
      'sys/class/dmi/id/chassis_version': 'paddock-filter\n',
    };
    const close = `install_file() { return 1; }; install_route 'internet no\n'`;
    expect(guest.run(`${close}; route_main add`, files)).toBe('');
    expect([guest.read('run/paddock-filter'), guest.read(dropIn('first'))]).toEqual([null, null]);
  });

  it.each([
    ['name-server gateway', {}, ''],
    ['name-server gateway\nuser-data yes', {}, 'systemctl try-restart systemd-resolved\n'],
    [
      'name-server gateway',
      { 'run/NetworkManager/devices/3': '' },
      'systemctl kill --kill-who=main --signal=HUP NetworkManager\nsystemctl try-restart systemd-resolved\n',
    ],
    ['internet no', { [fallback]: '' }, 'systemctl try-restart systemd-resolved\n'],
    ['internet no', {}, ''],
  ])('with %j and the files %j, the resolver gets the calls %j', (lines, files, calls) => {
    const stubs = 'install_link_server_unit() { :; }; install_file() { mkdir -p "${1%/*}" && : >"$1"; }';
    expect(openGuest().run(`${stubs}; install_name_server '${lines}\n'`, files)).toBe(calls);
  });

  it("is a global server, with the host's search list, beside another network manager", () => {
    const guest = openGuest();
    const files = { ...bus, 'sys/class/dmi/id/chassis_serial': 'paddock-search:a.test b.test\n' };
    expect(guest.run('route_main add', files)).toBe('systemctl try-reload-or-restart systemd-resolved\n');
    expect(guest.read('run/systemd/resolved.conf.d/paddock-boot.conf')).toBe(
      '[Resolve]\nDNS=10.0.2.3\nDomains=a.test b.test\n',
    );
    expect(guest.run('route_main add')).toBe('');
  });
});
