import { type Lab, openLab } from '../test/lab/open-lab.ts';
import { timed } from './baseline.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Times `snapshot restore` of running mini labs of different sizes, in alternation. The arguments are the number of
 * rounds and the size of each lab. Prints a list of times for each lab as JSON.
 */
const rounds = Number(process.argv[2]);
const sizes = process.argv.slice(3).map(Number);

/** Idle guests still use the CPU, so the VMs of a lab are stopped while another lab is measured. */
function signalVms(lab: Lab, signal: 'SIGSTOP' | 'SIGCONT'): void {
  for (const { pid } of lab.vms()) process.kill(pid, signal);
}

const labs = sizes.map((size) => openLab({ manifest: miniManifest(size) }));
const times = sizes.map((): number[] => []);
try {
  for (const lab of labs) {
    await run(lab, ['up']);
    await run(lab, ['snapshot', 'save', 'bench']);
    signalVms(lab, 'SIGSTOP');
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const [index, lab] of labs.entries()) {
      signalVms(lab, 'SIGCONT');
      times[index].push(await timed(() => run(lab, ['snapshot', 'restore', 'bench', '--yes'])));
      signalVms(lab, 'SIGSTOP');
    }
  }
} finally {
  for (const lab of labs) await lab.close();
}
process.stdout.write(`${JSON.stringify(times)}\n`);
