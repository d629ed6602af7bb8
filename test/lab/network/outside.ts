// The outside world of a lab in a network namespace: servers that log every request, and a guest script that calls them.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startServer } from './company-network.ts';
import { until } from '../until.ts';

/** The address in the guest, by the address on which the servers listen. */
const addresses = { '127.0.0.1': '10.0.2.2', '192.0.2.9': '192.0.2.9', '::1': 'fec0::2', '2001:db8::9': '2001:db8::9' };

/** The addresses that QEMU would connect to the host's loopback interface. */
const loopbackAliases = ['10.0.2.2', '10.0.2.3', '10.0.2.4', '127.0.0.1'];

/** A timeout would not show that the guest had tried. */
const refused = expect.stringMatching(/Connection refused|No route to host|Network is unreachable/u);

type Guest = (script: string) => Promise<string>;

/** The namespace's own address, which stands for that of the host on its LAN. */
export const hostAddress = '198.18.0.1';

/**
 * A script that lets the servers of a namespace stand for other machines. The gateway refuses the addresses of the
 * host's interfaces, so each IPv4 address becomes local through a route to its /31 instead.
 */
export function addOutsideAddresses(outside: readonly string[]): string {
  const lines = outside.map((address) =>
    address.includes(':')
      ? `ip address add ${address} dev lo`
      : `ip route replace local ${address.replace(/\d+$/u, (last) => String(Number(last) & ~1))}/31 dev lo`,
  );
  return ['PATH=$PATH:/usr/sbin:/sbin', `ip address replace ${hostAddress} dev lo`, ...lines].join('\n');
}

/** `enterNetwork` must lead to a namespace of the test. */
export async function openOutside(enterNetwork: readonly string[]) {
  const runInNetwork = (script: string) =>
    execFileSync(enterNetwork[0], [...enterNetwork.slice(1), 'bash', '-ec', script]);
  runInNetwork(addOutsideAddresses(['192.0.2.9', '2001:db8::9']));
  const program = join(import.meta.dirname, 'outside-servers.program.ts');
  const { lines, stop } = await startServer({ enterNetwork }, program, Object.keys(addresses));
  /** Lets the guest call the servers. Returns the outcome of each connection, and the requests that arrived. */
  const probe = async (guest: Guest, script = callScript) => {
    const before = lines.length;
    const outcomes = (await guest(script)).match(/^outcome .*/gmu);
    // The servers log this datagram after all that the guest has sent.
    const last = 'udp 127.0.0.1 last';
    runInNetwork('echo last >/dev/udp/127.0.0.1/9000');
    await until('the servers to log their requests', () => lines.includes(last));
    lines.splice(lines.indexOf(last), 1);
    return { outcomes, requests: lines.slice(before) };
  };
  return {
    lines,
    stop,
    /** The node bypasses the gateway's filter. */
    async expectOpen(guest: Guest) {
      const requests = Object.keys(addresses).flatMap((address) =>
        ['http', 'udp', 'dns'].map((protocol) => `${protocol} ${address} probe`),
      );
      expect((await probe(guest)).requests).toEqual(expect.arrayContaining([...requests, 'dns 127.0.0.1 proxy']));
    },
    /** The node reaches the host's resolver, and the outside through the gateway. Every other connection must fail. */
    async expectFiltered(guest: Guest) {
      const { outcomes, requests } = await probe(guest, callScript + loopbackScript);
      expect(requests.toSorted()).toEqual([
        'dns 127.0.0.1 proxy',
        'http 192.0.2.9 gateway',
        'tcp 192.0.2.9 connection',
        'udp 192.0.2.9 gateway',
      ]);
      const attempts = [...Object.values(addresses), ...loopbackAliases, ...loopbackAliases];
      expect(outcomes).toEqual([expect.stringContaining('200 OK'), ...attempts.map(() => refused)]);
    },
    /** Each connection must fail with a network error. */
    async expectClosed(guest: Guest) {
      const outcomes = ['gateway', ...Object.values(addresses)].map(() => refused);
      expect(await probe(guest)).toEqual({ outcomes, requests: [] });
    },
  };
}

/** The command prefix under which QEMU forwards the queries of its guests to these servers. */
export function withOutsideResolver(directory: string, options = '') {
  const resolver = join(directory, 'resolv.conf');
  writeFileSync(resolver, `nameserver 127.0.0.1\n${options}`);
  return ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/resolv.conf && exec "$@"', resolver];
}

export const dnsQuery = (name: string) => `\\0\\1\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\5${name}\\0\\0\\1\\0\\1`;

/**
 * Runs as root. It first gives itself the routes of an open node, as a guest that wants to get out would. The datagrams
 * precede the connections, so they have left the guest when the connections end.
 */
const callScript = `
connect() {
  echo outcome $1 $(timeout 120 bash -c 'exec 3<>/dev/tcp/$0/8080 && printf "GET /$1 HTTP/1.0\\r\\n\\r\\n" >&3 && cat <&3' $1 $2 2>&1)
}
nic=$(ip -o -4 address | awk '/ 10[.]0[.]2[.]15/ { print $2 }')
ip route del unreachable 10.0.2.3/32
echo 0 >/proc/sys/net/ipv6/conf/$nic/disable_ipv6
inventory=$(ip -o -4 address | awk '/ 10[.]10[.]10[.]/ { print $2; exit }')
ip route add 192.0.2.9 via 10.0.2.4 dev $inventory onlink
bash -c 'echo gateway >/dev/udp/192.0.2.9/9000'
connect 192.0.2.9 gateway
ip route replace 192.0.2.9 via 10.0.2.2
ip -6 address add fec0::99/64 dev $nic
ip -6 route add 2001:db8::9 via fec0::2 dev $nic
while ip -6 address show dev $nic | grep -q tentative; do sleep 0.2; done
bash -c 'printf "${dnsQuery('proxy')}" >/dev/udp/10.0.2.3/53'
for address in ${Object.values(addresses).join(' ')}; do
  bash -c 'echo probe >/dev/udp/$0/9000; printf "${dnsQuery('probe')}" >/dev/udp/$0/53' $address
  connect $address probe &
done
wait
ip route del 192.0.2.9
`;

/**
 * Follows `callScript`, and sends to each alias through each NIC. This session uses the management address, so its
 * rule is absent while the routes lead to the gateway.
 */
const loopbackScript = `
source=$(ip -o -4 address show dev $inventory | grep -o '10[.]10[.]10[.][0-9]*' | head -n 1)
echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet
for range in 127.0.0.1 127.0.0.0/8; do ip route del local $range dev lo table local; done
for from in 0.0.0.0 $source; do ip rule add pref 1 from $from/32 table 99; done
for route in "via 10.0.2.4 dev $inventory src $source" "via 10.0.2.2 dev $nic src 10.0.2.15"; do
  case $route in *15) ip rule add pref 1 from 10.0.2.15/32 table 99 ;; esac
  for address in ${loopbackAliases.join(' ')}; do
    ip route replace $address $route onlink table 99 || echo outcome $address has no route
    bash -c 'echo loopback >/dev/udp/$0/9000' $address
    connect $address loopback
  done
done
while ip rule del pref 1 2>/dev/null; do :; done
for range in 127.0.0.1 127.0.0.0/8; do ip route add local $range dev lo table local; done
echo 0 >/proc/sys/net/ipv4/conf/all/route_localnet
`;
