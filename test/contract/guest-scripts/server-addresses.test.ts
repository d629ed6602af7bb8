/** @module-tag network-namespace */
// The guest's functions for `vm_server_addresses`, with the host's kernel in a network namespace of their own.
import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { firstRows } from '../../setup/tiers.ts';
import { openRoot, readScripts } from './guest-root.ts';

const network = `ip link set lo up; ip link add eth0 type veth peer name mgmt0; ip link set eth0 up; ip link set mgmt0 up
ip address add 10.10.10.10/24 dev eth0; ip address add 10.0.2.15/24 dev mgmt0; ip route add default via 10.0.2.2 metric 100`;
const helpers = `NL='\n'; has_systemd() { false; }; has_text() { [ "$(cat "$1")$NL" = "$2" ]; }
install_file() { printf %s "$3" >"$1"; }
way() { for to; do command ip route get $to 2>/dev/null | sed -n 's/.* dev \\([^ ]*\\) .*src \\([^ ]*\\).*/\\1,\\2/p' | grep . || echo none; done; }
addresses() { command ip -o address show dev eth0 scope global | awk '{ sub("/.*", "", $4); print $4 }'; }`;

const apply = (own, peers) =>
  `install_addresses 'inventory-address 10.10.10.10\nown-addresses ${own}\npeer-addresses ${peers}\nplain-peers 10.10.10.12\n'; route_main add`;
const first = apply('203.0.113.11/24 2001:db8::11/64 203.0.113.12/32 2001:db8::12/128', '198.51.100.21 2001:db8:1::21');

describe.each(firstRows(1, ['iproute2', 'BusyBox']))('with %s', (tool) => {
  function run(script, { tag = 'paddock-route:10.0.2.4:10.10.10.10', serial = 'paddock_seed' } = {}) {
    const files = {
      'etc/paddock/route.sh': '',
      'sys/block/vdb/serial': serial,
      'sys/class/dmi/id/chassis_asset_tag': `${tag}\n`,
    };
    const { root } = openRoot({ ...files, ...(tool === 'iproute2' && { 'run/systemd/system/unit': '' }) });
    const scripts = readScripts('wait', 'set-up-system', 'boot-route', 'boot-addresses', 'system-addresses');
    const functions = scripts.replaceAll(/(?<!proc)\/(etc|run|sys)\//gu, `${root}/$1/`);
    const text = [network, functions, helpers, tool === 'BusyBox' ? 'ip() { busybox ip "$@"; }' : '', script].join(
      '\n',
    );
    return execFileSync('unshare', ['-rn', 'sh', '-c', text], { encoding: 'utf8' }).trim().split('\n');
  }

  test('the first address of each family comes first, and is the source of all traffic', () => {
    expect(
      run(`${first}; route_main add; addresses; way 192.0.2.1 198.51.100.21 10.10.10.12 2001:db8:1::21 2001:db8:2::1`),
    ).toEqual([
      ...['203.0.113.11', '203.0.113.12', '10.10.10.10', '2001:db8::11', '2001:db8::12'],
      ...Array(3).fill('eth0,203.0.113.11'),
      ...Array(2).fill('eth0,2001:db8::11'),
    ]);
  });

  test("an open peer never sends a server's traffic through its management NIC", () => {
    const script = `${apply('', '198.51.100.21')}; way 198.51.100.21; ip link set eth0 down; way 198.51.100.21 192.0.2.1`;
    expect(run(script, { tag: '' })).toEqual(['eth0,10.10.10.10', 'none', 'mgmt0,10.0.2.15']);
  });

  test('an edit leaves nothing of the old addresses', () => {
    const state = 'addresses; command ip route; command ip -6 route | grep -v ^fe80 || :';
    const second = apply('10.10.10.10/24 2001:db8::13/128', '198.51.100.22');
    expect(run(`route_main add; ${first}; ${second}; ${state}`)).toEqual(run(`${second}; ${state}`));
    expect(run(`${first}; install_addresses ''; route_main add; ${state}`)).toEqual(run(`route_main add; ${state}`));
  });

  test('an address that another service adds at the same moment keeps its prefix', () => {
    const race = `ip() {
      case $* in 'addr add 203.0.113.11/26'*) command ip "$@" ;; esac
      ${tool === 'BusyBox' ? 'busybox' : 'command'} ip "$@"
    }`;
    const list = "command ip -o address show to 203.0.113.11 | awk '{ print $4 }'";
    expect(run(`${race}; ${apply('203.0.113.11/26', '')}; ${list}`)).toEqual(['203.0.113.11/26']);
  });

  test('outside Paddock, a disk claims no address', () => {
    expect(run(`${first}; addresses`, { serial: 'other', tag: '' })).toEqual(['10.10.10.10']);
  });
});
