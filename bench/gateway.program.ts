import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../test/lab/checkout.ts';
import { startServer } from '../test/lab/company-network.ts';
import { openLab } from '../test/lab/open-lab.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Measures downloads of 100 MiB from a server on the host to mini nodes, in turn through the management NIC, the
 * gateway, and the gateway with a `vm_internet` list. Prints the MiB/s of each download as JSON.
 */
const downloads = 3 * Number(process.argv[2]);
const mebibytes = 100;
const paths = { management: ['n0', '10.0.2.2'], gateway: ['n0', '192.0.2.9'], filter: ['n1', 'files.test'] };

/** The guest takes the time, which excludes the SSH login. wget fails if the body is incomplete. */
const download = `cat /proc/uptime && wget -q -O /dev/null "http://$0:8080/${mebibytes}MiB" && cat /proc/uptime`;

const manifest = miniManifest(2)
  .replace('vars: {', 'vars: { vm_default_route: inventory,')
  .replace('nodename: n1', 'nodename: n1, vm_internet: [packages, "files.test:8080"]');
const lab = openLab({ manifest, isolateNetwork: true, isolateHostFiles: true });
const [enter, ...network] = lab.enterNetwork;
execFileSync(enter, [...network, 'ip', 'address', 'add', '192.0.2.9', 'dev', 'lo']);
const server = await startServer(lab, join(checkout, 'test/lab/outside-servers.program.ts'), [
  '127.0.0.1',
  '192.0.2.9',
]);
try {
  const hosts = join(lab.folder, 'hosts');
  writeFileSync(hosts, '192.0.2.9 files.test\n');
  const under = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', hosts];
  await run(lab.with({ under }), ['up']);
  const rates: Record<string, number[]> = { management: [], gateway: [], filter: [] };
  for (let each = 0; each < downloads; each += 1) {
    for (const [path, [node, host]] of Object.entries(paths)) {
      const output = await run(lab, ['exec', node, '--', 'sh', '-c', download, host]);
      const [started, ended] = output.split('\n').map(Number.parseFloat);
      rates[path].push(mebibytes / (ended - started));
    }
  }
  process.stdout.write(`${JSON.stringify(rates)}\n`);
} finally {
  server.stop();
  await lab.close();
}
