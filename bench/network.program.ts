import { type Lab, openLab } from '../test/lab/open-lab.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Measures TCP throughput between two mini nodes: through the switch, through the switch with jumbo frames, and through
 * a kernel bridge. The labs alternate, and only one runs at a time. Prints the MiB/s of each round as JSON.
 */
const count = Number(process.argv[2]);
const rounds = Number(process.argv[3]);
const mebibytes = 100;
const transfersPerRound = 3;

const serve = `sudo sh -ec 'mkdir /www; truncate -s ${mebibytes}M /www/file; httpd -p 8080 -h /www'`;
/** The guest takes the time, which excludes the SSH login. wget fails if the body is incomplete. */
const download = 'cat /proc/uptime && wget -q -O /dev/null http://10.10.10.10:8080/file && cat /proc/uptime';

async function transfer(lab: Lab): Promise<number> {
  const output = await run(lab, ['exec', 'n1', '--', 'sh', '-c', download]);
  const [started, ended] = output.split('\n').map(Number.parseFloat);
  return mebibytes / (ended - started);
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
    return rates.sort((a, b) => a - b)[transfersPerRound >> 1];
  } finally {
    await lab.close();
  }
}

const rates = { user: [] as number[], jumbo: [] as number[], bridge: [] as number[] };
for (let round = 0; round < rounds; round += 1) {
  rates.user.push(await measure('user'));
  rates.jumbo.push(await measure('user', 9000));
  rates.bridge.push(await measure('bridge'));
}
process.stdout.write(`${JSON.stringify(rates)}\n`);
