import { openLab } from '../test/lab/open-lab.ts';
import { baselineVm, timed } from './baseline.ts';
import { miniManifest, miniMemoryMiB, run, warmMemory } from './labs.ts';

/**
 * Compares `up` of mini nodes with plain QEMU and ssh, for new VMs (`up`) and for running VMs (`noop-up`). The arguments
 * are the number of nodes, the number of rounds and the selected groups. Prints the times as JSON.
 * The baseline has prepared disks and only logs in, so the ratios include preflight, keys, disks, state commits and guest setup.
 */
const count = Number(process.argv[2]);
const rounds = Number(process.argv[3]);
const selected = new Set(process.argv.slice(4));
const settledPerRound = selected.has('noop-up') ? 5 : 0;
const warmMiB = (count + 1) * miniMemoryMiB;

const times = { up: [] as number[], byHand: [] as number[], settled: [] as number[], logins: [] as number[] };

async function round(): Promise<void> {
  const lab = openLab({ manifest: miniManifest(count) });
  const up = () => run(lab, ['up']);
  try {
    warmMemory(warmMiB);
    times.up.push(await timed(up));
    const nodes = lab.vms().map((vm) => baselineVm(lab, vm));
    const login = () => Promise.all(nodes.map((node) => node.login()));
    for (let each = 0; each < settledPerRound; each += 1) {
      times.settled.push(await timed(up));
      times.logins.push(await timed(login));
    }
    if (!selected.has('up')) return;
    for (const node of nodes) await node.renew();
    warmMemory(warmMiB);
    times.byHand.push(await timed(() => Promise.all(nodes.map((node) => node.boot().then(node.login)))));
  } finally {
    await lab.close();
  }
}

for (let each = 0; each < rounds; each += 1) await round();
process.stdout.write(`${JSON.stringify(times)}\n`);
