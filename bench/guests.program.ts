import { execFileSync } from 'node:child_process';
import { openLab, type Lab } from '../test/lab/open-lab.ts';
import { baselineVm, timed } from './baseline.ts';

/**
 * Compares `up` of mini nodes with plain QEMU and ssh, for new VMs and then for running VMs. The runs are interleaved.
 * Prints the times as JSON.
 */
const count = Number(process.argv[2]);
const rounds = Number(process.argv[3]);
const measuresBoot = process.argv[4] === 'boot';
const settledPerRound = 5;
const hosts = Array.from({ length: count }, (_, index) => `    10.10.10.${index + 10}: { nodename: n${index} }`);
const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
${hosts.join('\n')}
`;

const times = { up: [] as number[], byHand: [] as number[], settled: [] as number[], logins: [] as number[] };

async function up(lab: Lab): Promise<void> {
  const ended = await lab.run(['up'], { timeoutMs: 600_000 });
  if (ended.exit !== 0) throw new Error(ended.stderr);
}

/**
 * Touches as much memory as the guests will use, so that both sides start equal. A virtualized host may have released
 * its free memory, and faulting it back in can take half a second per 256 MiB.
 */
function warmMemory(): void {
  execFileSync('dd', ['if=/dev/zero', 'of=/dev/null', `bs=${(count + 1) * 256}M`, 'count=1'], {
    stdio: 'ignore',
  });
}

async function round(): Promise<void> {
  const lab = openLab({ manifest });
  try {
    warmMemory();
    times.up.push(await timed(() => up(lab)));
    const nodes = lab.vms().map((vm) => baselineVm(lab, vm));
    const login = () => Promise.all(nodes.map((node) => node.login()));
    for (let each = 0; each < settledPerRound; each += 1) {
      times.settled.push(await timed(() => up(lab)));
      times.logins.push(await timed(login));
    }
    if (!measuresBoot) return;
    for (const node of nodes) await node.renew();
    warmMemory();
    times.byHand.push(await timed(() => Promise.all(nodes.map((node) => node.boot().then(node.login)))));
  } finally {
    await lab.close();
  }
}

for (let each = 0; each < rounds; each += 1) await round();
process.stdout.write(`${JSON.stringify(times)}\n`);
