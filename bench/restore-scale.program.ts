import { type Lab, openLab } from '../test/lab/open-lab.ts';
import { watchQemuEvents } from '../test/lab/qemu/watched-qemu.ts';
import { timed } from './baseline.ts';
import { miniManifest, run, type Runner } from './labs.ts';

/**
 * Times `snapshot restore` of running mini labs of different sizes, in alternation. The arguments are the number of
 * rounds and the size of each lab. Prints each lab's samples as JSON. Those of the last lab include how far apart its
 * guests paused for a save and continued after a restore, as the largest spread of QEMU's STOP and RESUME events.
 * A restore is timed until it exits, which includes a login to every node.
 */
const rounds = Number(process.argv[2]);
const sizes = process.argv.slice(3).map(Number);

/** Idle guests still use the CPU, so the VMs of a lab are stopped while another lab is measured. */
function signalVms(lab: Lab, signal: 'SIGSTOP' | 'SIGCONT'): void {
  for (const { pid } of lab.vms()) process.kill(pid, signal);
}

/** The QEMU wrapper that reports the events slows every start, so these rounds are not timed. */
async function measureSpreads({ lab, size, samples }: (typeof labs)[number]): Promise<void> {
  const { path, events } = await watchQemuEvents(lab);
  const watched: Runner = { run: (args, options) => lab.run(args, { ...options, env: { PATH: path } }) };
  const spreadMs = async (line: string, name: string): Promise<number> => {
    events.length = 0;
    await run(watched, line.split(' '));
    const times = events.filter((event) => event.name === name).map(({ atMs }) => atMs);
    if (times.length !== size) throw new Error(`${size} VMs sent ${times.length} ${name} events`);
    return Math.max(...times) - Math.min(...times);
  };
  signalVms(lab, 'SIGCONT');
  for (let round = 0; round < rounds; round += 1) {
    samples.wake.push(await spreadMs('snapshot restore base --yes --no-wait', 'RESUME'));
    samples.pause.push(await spreadMs(`snapshot save s${round} --disk-only`, 'STOP'));
  }
}

const labs = sizes.map((size) => ({
  size,
  lab: openLab({ manifest: miniManifest(size) }),
  samples: { restore: [] as number[], pause: [] as number[], wake: [] as number[] },
}));
try {
  for (const { lab } of labs) {
    await run(lab, ['up']);
    await run(lab, ['snapshot', 'save', 'base']);
    signalVms(lab, 'SIGSTOP');
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const { lab, samples } of labs) {
      signalVms(lab, 'SIGCONT');
      samples.restore.push(await timed(() => run(lab, ['snapshot', 'restore', 'base', '--yes'])));
      signalVms(lab, 'SIGSTOP');
    }
  }
  for (const last of labs.slice(-1)) await measureSpreads(last);
} finally {
  for (const { lab } of labs) await lab.close();
}
process.stdout.write(`${JSON.stringify(labs.map(({ samples }) => samples))}\n`);
