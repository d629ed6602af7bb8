// The outside world of a lab in a network namespace: servers that log every request, and a guest script that calls them.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startServer } from './company-network.ts';

/** The address in the guest, by the address on which the servers listen. */
const addresses = { '127.0.0.1': '10.0.2.2', '192.0.2.9': '192.0.2.9', '::1': 'fec0::2', '2001:db8::9': '2001:db8::9' };

type Guest = (script: string) => Promise<string>;

/** `enterNetwork` must lead to a namespace of the test. */
export async function openOutside(enterNetwork: readonly string[]) {
  const setUp = 'PATH=$PATH:/usr/sbin:/sbin; ip address add 192.0.2.9/32 dev lo; ip address add 2001:db8::9/128 dev lo';
  execFileSync(enterNetwork[0], [...enterNetwork.slice(1), 'sh', '-ec', setUp]);
  const program = join(import.meta.dirname, 'outside-servers.program.ts');
  const { lines, stop } = await startServer({ enterNetwork }, program, Object.keys(addresses));
  /** Returns the requests that arrived while the guest called every server. */
  const reachedBy = async (guest: Guest, timeoutSeconds: number) => {
    const before = lines.length;
    expect(await guest(callScript(timeoutSeconds))).toContain('called');
    return [...new Set(lines.slice(before))].sort();
  };
  return {
    lines,
    stop,
    async expectOpen(guest: Guest) {
      const requests = Object.keys(addresses).flatMap((address) =>
        ['http', 'udp', 'dns'].map((protocol) => `${protocol} ${address} probe`),
      );
      expect(await reachedBy(guest, 60)).toEqual(expect.arrayContaining([...requests, 'dns 127.0.0.1 proxy']));
    },
    async expectClosed(guest: Guest) {
      expect(await reachedBy(guest, 3)).toEqual([]);
    },
  };
}

/** The command prefix under which QEMU forwards the queries of its guests to these servers. */
export function withOutsideResolver(directory: string) {
  const resolver = join(directory, 'resolv.conf');
  writeFileSync(resolver, 'nameserver 127.0.0.1\n');
  return ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/resolv.conf && exec "$@"', resolver];
}

const dnsQuery = (name: string) => `\\0\\1\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\5${name}\\0\\0\\1\\0\\1`;

/** Runs as root. It first gives itself the routes of an open node, as a guest that wants to get out would. */
const callScript = (timeoutSeconds: number) => `
nic=$(ip -o -4 address | awk '/ 10[.]0[.]2[.]15/ { print $2 }')
ip route del unreachable 10.0.2.3/32
echo 0 >/proc/sys/net/ipv6/conf/$nic/disable_ipv6
inventory=$(ip -o -4 address | awk '/ 10[.]10[.]10[.]/ { print $2; exit }')
ip route add 192.0.2.9 via 10.0.2.4 dev $inventory onlink
timeout 3 bash -c 'echo gateway >/dev/udp/192.0.2.9/9000; : </dev/tcp/192.0.2.9/8080'
ip route replace 192.0.2.9 via 10.0.2.2
ip -6 address add fec0::99/64 dev $nic
ip -6 route add 2001:db8::9 via fec0::2 dev $nic
while ip -6 address show dev $nic | grep -q tentative; do sleep 0.2; done
for address in ${Object.values(addresses).join(' ')}; do
  timeout ${timeoutSeconds} bash -c 'exec 3<>/dev/tcp/$0/8080; printf "GET /probe HTTP/1.0\\r\\n\\r\\n" >&3; cat <&3' $address &
  bash -c 'echo probe >/dev/udp/$0/9000; printf "${dnsQuery('probe')}" >/dev/udp/$0/53' $address
done
bash -c 'printf "${dnsQuery('proxy')}" >/dev/udp/10.0.2.3/53'
wait
sleep 1
ip route del 192.0.2.9
echo called
`;
