// The throughput of HTTP transfers between mini nodes, and between a node and the host.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../../test/lab/checkout.ts';
import { startServer } from '../../test/lab/network/company-network.ts';
import { addOutsideAddresses } from '../../test/lab/network/outside.ts';
import type { Lab } from '../../test/lab/open-lab.ts';
import { miniManifest, openMiniLab, rootSkipReason, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';

const unit = 'MiB/s';
const nodeFileMiB = 50;
const hostFileMiB = 100;
const isolated = { isolateNetwork: true, isolateHostFiles: true };

export function networkSuites(options: Options): Suite[] {
  return [[switchAndBridge(options)], [otherPaths(options)], [gateway(options)], [filter(options)]];
}

/** The bridge is faster because, unlike a tap device, QEMU's socket transport has no checksum or segmentation offload. */
function switchAndBridge({ networkGuests, guestRounds }: Options): Measurement {
  const manifests = {
    user: miniManifest(networkGuests),
    jumbo: miniManifest(networkGuests).replace('vars: {', 'vars: { vm_mtu: 9000,'),
    bridge: miniManifest(networkGuests, 'bridge'),
  };
  return {
    groups: ['network'],
    rounds: 2 * guestRounds,
    skipReason: rootSkipReason,
    rows: [
      { name: 'TCP between nodes', series: 'user', baseline: 'bridge', unit },
      { name: 'TCP with vm_mtu: 9000', series: 'jumbo', baseline: 'bridge', unit },
    ],
    async open(subject) {
      // The idle labs keep running. The guest takes the time, and its clock can stand still after a long SIGSTOP.
      const labs = new Map<string, Lab>();
      for (const [series, manifest] of Object.entries(manifests)) {
        const lab = await openMiniLab(subject, { manifest, ...isolated });
        if (series === 'bridge') await run(lab, ['network', 'install', '--yes']);
        await run(lab, ['up']);
        if (series === 'jumbo') await lab.guest('n1', 'grep -qx 9000 /sys/class/net/private0/mtu');
        await serveFile(lab);
        labs.set(series, lab);
      }
      return async () => {
        for (const [series, lab] of labs) subject.record(series, await nodeToNode(lab));
      };
    },
  };
}

/** An added NIC differs from the inventory NIC only by its PCI bridge. */
function otherPaths({ networkGuests, guestRounds }: Options): Measurement {
  const nic = (host: number) => `vm_nics: [{ network: added, address: 192.168.1.${host}/24 }]`;
  const manifest = miniManifest(networkGuests)
    .replace('n0 }', `n0, ${nic(10)}, vm_ports: ['18080:8080'] }`)
    .replace('n1 }', `n1, ${nic(11)} }`);
  return {
    groups: ['network'],
    rounds: guestRounds,
    skipReason: rootSkipReason,
    rows: [
      { name: 'TCP on an added network', series: 'added', baseline: 'inventory', unit },
      { name: 'TCP over the host link', series: 'hostLink', baseline: 'forward', unit },
    ],
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest, ...isolated });
      await run(lab, ['up']);
      await run(lab, ['network', 'connect', '--yes']);
      await serveFile(lab);
      return async () => {
        subject.record('inventory', await nodeToNode(lab));
        subject.record('added', await nodeToNode(lab, '192.168.1.10'));
        subject.record('forward', nodeToHost(lab, '127.0.0.1:18080'));
        subject.record('hostLink', nodeToHost(lab, '10.10.10.10:8080'));
      };
    },
  };
}

function gateway({ guestRounds }: Options): Measurement {
  const manifest = miniManifest(2).replace('nodename: n1', 'nodename: n1, vm_default_route: management');
  return {
    groups: ['gateway'],
    rounds: 3 * guestRounds,
    skipReason: rootSkipReason,
    rows: [
      {
        name: 'Download through the gateway',
        series: 'gateway',
        baseline: 'management',
        unit,
        target: targets.gateway,
      },
    ],
    async open(subject) {
      const lab = await openGatewayLab(subject, manifest);
      return async () => {
        subject.record('management', await hostToNode(lab, 'n1', '192.0.2.9'));
        subject.record('gateway', await hostToNode(lab, 'n0', '192.0.2.9'));
      };
    },
  };
}

/** Has its own lab, so that a build without `vm_internet` lists can still measure the gateway. */
function filter({ guestRounds }: Options): Measurement {
  const manifest = miniManifest(2).replace('nodename: n1', 'nodename: n1, vm_internet: [packages, "files.test:8080"]');
  return {
    groups: ['gateway'],
    rounds: 3 * guestRounds,
    skipReason: rootSkipReason,
    rows: [
      {
        name: 'Download from a name in vm_internet',
        series: 'filter',
        baseline: 'gateway',
        unit,
        target: targets.filter,
      },
    ],
    async open(subject) {
      const lab = await openGatewayLab(subject, manifest);
      return async () => {
        subject.record('gateway', await hostToNode(lab, 'n0', '192.0.2.9'));
        subject.record('filter', await hostToNode(lab, 'n1', 'files.test'));
      };
    },
  };
}

/** Starts the lab, and a server in its network namespace. */
async function openGatewayLab(subject: Subject, nodes: string): Promise<Lab> {
  const manifest = nodes.replace('vars: {', 'vars: { vm_default_route: inventory,');
  const lab = await openMiniLab(subject, { manifest, ...isolated });
  const [enter, ...network] = lab.enterNetwork;
  execFileSync(enter, [...network, 'sh', '-ec', addOutsideAddresses(['192.0.2.9'])]);
  const program = join(checkout, 'test/lab/network/outside-servers.program.ts');
  const server = await startServer(lab, program, ['192.0.2.9']);
  subject.defer(() => server.stop());
  const hosts = join(lab.folder, 'hosts');
  writeFileSync(hosts, '192.0.2.9 files.test\n');
  const under = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', hosts];
  await run(lab.with({ under }), ['up']);
  return lab;
}

async function serveFile(lab: Lab): Promise<void> {
  await lab.guest('n0', `sudo sh -ec 'mkdir /www; truncate -s ${nodeFileMiB}M /www/file; httpd -p 8080 -h /www'`);
  // The first transfer fills the server's page cache.
  await nodeToNode(lab);
}

async function nodeToNode(lab: Lab, address = '10.10.10.10'): Promise<number> {
  return nodeFileMiB / (await downloadSeconds(lab, 'n1', `http://${address}:8080/file`));
}

async function hostToNode(lab: Lab, node: string, host: string): Promise<number> {
  return hostFileMiB / (await downloadSeconds(lab, node, `http://${host}:8080/${hostFileMiB}MiB`));
}

function nodeToHost(lab: Lab, server: string): number {
  const curl = ['curl', '-fsS', '--noproxy', '*', '-m', '600', '-o', '/dev/null', '-w', '%{time_total}'];
  const seconds = execFileSync('env', [...lab.enterNetwork, ...curl, `http://${server}/file`], { encoding: 'utf8' });
  return nodeFileMiB / Number(seconds);
}

/** The guest takes the time, which excludes the SSH login. wget fails if the body is incomplete. */
async function downloadSeconds(lab: Lab, node: string, url: string): Promise<number> {
  const output = await lab.guest(node, `cat /proc/uptime && wget -q -O /dev/null ${url} && cat /proc/uptime`);
  const [started, ended] = output.split('\n').map(Number.parseFloat);
  return ended - started;
}
