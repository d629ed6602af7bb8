import { execFileSync } from 'node:child_process';
import { type Lab, openLab } from '../test/lab/open-lab.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Measures TCP throughput between two mini nodes: through the switch, through the switch with jumbo frames, and through
 * a kernel bridge. Another lab compares an added network with the inventory network, and the host link with a port
 * forward. The labs alternate, and only one runs at a time. Prints the MiB/s of each round as JSON.
 * A round is the median of three HTTP transfers of 100 MiB. The bridge is faster because, unlike a tap device, QEMU's socket
 * transport has no checksum or segmentation offload. An added NIC differs from the inventory NIC only by its PCI bridge.
 */
const count = Number(process.argv[2]);
const rounds = Number(process.argv[3]);
const mebibytes = 100;
const transfersPerRound = 3;

const serve = `sudo sh -ec 'mkdir /www; truncate -s ${mebibytes}M /www/file; httpd -p 8080 -h /www'`;
/** The guest takes the time, which excludes the SSH login. wget fails if the body is incomplete. */
const download = 'cat /proc/uptime && wget -q -O /dev/null "http://$0:8080/file" && cat /proc/uptime';

async function transfer(lab: Lab, address = '10.10.10.10'): Promise<number> {
  const output = await run(lab, ['exec', 'n1', '--', 'sh', '-c', download, address]);
  const [started, ended] = output.split('\n').map(Number.parseFloat);
  return mebibytes / (ended - started);
}

function transferToHost(lab: Lab, server: string): number {
  const curl = ['curl', '-fsS', '--noproxy', '*', '-m', '600', '-o', '/dev/null', '-w', '%{time_total}'];
  const seconds = execFileSync('env', [...lab.enterNetwork, ...curl, `http://${server}/file`], { encoding: 'utf8' });
  return mebibytes / Number(seconds);
}

function median(rates: readonly number[]): number {
  return rates.toSorted((a, b) => a - b)[rates.length >> 1];
}

async function measure(network: 'user' | 'bridge', mtu?: number): Promise<number> {
  const variables = mtu === undefined ? 'vars: {' : `vars: { vm_mtu: ${mtu},`;
  const manifest = miniManifest(count, network).replace('vars: {', variables);
  const lab = openLab({ manifest, isolateNetwork: true, isolateHostFiles: true });
  try {
    if (network === 'bridge') await run(lab, ['network', 'install', '--yes']);
    await run(lab, ['up']);
    if (mtu !== undefined) await run(lab, ['exec', 'n1', '--', 'grep', '-qx', `${mtu}`, '/sys/class/net/private0/mtu']);
    await run(lab, ['exec', 'n0', '--', 'sh', '-c', serve]);
    // The first transfer fills the server's page cache.
    await transfer(lab);
    const rates = [];
    for (let each = 0; each < transfersPerRound; each += 1) rates.push(await transfer(lab));
    return median(rates);
  } finally {
    await lab.close();
  }
}

/** The four paths alternate in one lab. */
async function measurePaths(): Promise<Record<string, number>> {
  const nic = (host: number) => `vm_nics: [{ network: added, address: 192.168.1.${host}/24 }]`;
  const manifest = miniManifest(count)
    .replace('n0 }', `n0, ${nic(10)}, vm_ports: ['18080:8080'] }`)
    .replace('n1 }', `n1, ${nic(11)} }`);
  const lab = openLab({ manifest, isolateNetwork: true, isolateHostFiles: true });
  try {
    await run(lab, ['up']);
    await run(lab, ['network', 'connect', '--yes']);
    await run(lab, ['exec', 'n0', '--', 'sh', '-c', serve]);
    await transfer(lab);
    const paths: Record<string, number[]> = { inventory: [], added: [], forward: [], hostLink: [] };
    for (let each = 0; each < transfersPerRound; each += 1) {
      paths.inventory.push(await transfer(lab));
      paths.added.push(await transfer(lab, '192.168.1.10'));
      paths.forward.push(transferToHost(lab, '127.0.0.1:18080'));
      paths.hostLink.push(transferToHost(lab, '10.10.10.10:8080'));
    }
    return Object.fromEntries(Object.entries(paths).map(([path, rates]) => [path, median(rates)]));
  } finally {
    await lab.close();
  }
}

const rates: Record<string, number[]> = {};
for (let round = 0; round < rounds; round += 1) {
  const labs = { user: await measure('user'), jumbo: await measure('user', 9000), bridge: await measure('bridge') };
  for (const [path, rate] of Object.entries({ ...labs, ...(await measurePaths()) })) (rates[path] ??= []).push(rate);
}
process.stdout.write(`${JSON.stringify(rates)}\n`);
