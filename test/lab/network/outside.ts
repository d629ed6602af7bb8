// The outside world of a lab in a network namespace: servers that log every request, and a guest script that calls them.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startServer } from './company-network.ts';
import { until } from '../until.ts';

/** The address in the guest, by the address on which the servers listen. */
const addresses = { '127.0.0.1': '10.0.2.2', '192.0.2.9': '192.0.2.9', '::1': 'fec0::2', '2001:db8::9': '2001:db8::9' };

type Guest = (script: string) => Promise<string>;

/** `enterNetwork` must lead to a namespace of the test. */
export async function openOutside(enterNetwork: readonly string[]) {
  const setUp = 'PATH=$PATH:/usr/sbin:/sbin; ip address add 192.0.2.9/32 dev lo; ip address add 2001:db8::9/128 dev lo';
  const runInNetwork = (script: string) =>
    execFileSync(enterNetwork[0], [...enterNetwork.slice(1), 'bash', '-ec', script]);
  runInNetwork(setUp);
  const program = join(import.meta.dirname, 'outside-servers.program.ts');
  const { lines, stop } = await startServer({ enterNetwork }, program, Object.keys(addresses));
  /** Lets the guest call every server. Returns the outcome of each connection, and the requests that arrived. */
  const probe = async (guest: Guest) => {
    const before = lines.length;
    const outcomes = (await guest(callScript)).match(/^outcome .*/gmu);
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
    async expectOpen(guest: Guest) {
      const requests = Object.keys(addresses).flatMap((address) =>
        ['http', 'udp', 'dns'].map((protocol) => `${protocol} ${address} probe`),
      );
      expect((await probe(guest)).requests).toEqual(expect.arrayContaining([...requests, 'dns 127.0.0.1 proxy']));
    },
    /** Each connection must fail with a network error. A timeout would not show that the guest had tried. */
    async expectClosed(guest: Guest) {
      const refused = expect.stringMatching(/Connection refused|No route to host|Network is unreachable/u);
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

const dnsQuery = (name: string) => `\\0\\1\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\5${name}\\0\\0\\1\\0\\1`;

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
