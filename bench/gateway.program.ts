import { join } from 'node:path';
import { checkout } from '../test/lab/checkout.ts';
import { startServer } from '../test/lab/company-network.ts';
import { openLab } from '../test/lab/open-lab.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Measures downloads of 100 MiB from a server on the host to one mini node, alternately through the management NIC and
 * the gateway. Each leads to the host's loopback interface at its own address. Prints the MiB/s of each download as JSON.
 */
const downloads = 3 * Number(process.argv[2]);
const mebibytes = 100;
const routers = { management: '10.0.2.2', gateway: '10.0.2.4' };

/** The guest takes the time, which excludes the SSH login. wget fails if the body is incomplete. */
const download = `cat /proc/uptime && wget -q -O /dev/null "http://$0:8080/${mebibytes}MiB" && cat /proc/uptime`;

const manifest = miniManifest(1).replace('vars: {', 'vars: { vm_default_route: inventory,');
const lab = openLab({ manifest, isolateNetwork: true, isolateHostFiles: true });
const server = await startServer(lab, join(checkout, 'test/lab/outside-servers.program.ts'), ['127.0.0.1']);
try {
  await run(lab, ['up']);
  const rates: Record<string, number[]> = { management: [], gateway: [] };
  for (let each = 0; each < downloads; each += 1) {
    for (const [path, address] of Object.entries(routers)) {
      const output = await run(lab, ['exec', 'n0', '--', 'sh', '-c', download, address]);
      const [started, ended] = output.split('\n').map(Number.parseFloat);
      rates[path].push(mebibytes / (ended - started));
    }
  }
  process.stdout.write(`${JSON.stringify(rates)}\n`);
} finally {
  server.stop();
  await lab.close();
}
