import { type Lab, openLab } from '../test/lab/open-lab.ts';
import { watchQemuEvents } from '../test/lab/qemu/watched-qemu.ts';
import { timed } from './baseline.ts';
import { miniManifest } from './labs.ts';

/**
 * Times `snapshot restore` of running mini labs of different sizes, in alternation. The arguments are the number of
 * rounds and the size of each lab. Prints each lab's samples as JSON, including how far apart its guests paused for
 * a save and continued after a restore.
 */
const rounds = Number(process.argv[2]);
const sizes = process.argv.slice(3).map(Number);

/** Idle guests still use the CPU, so the VMs of a lab are stopped while another lab is measured. */
function signalVms(lab: Lab, signal: 'SIGSTOP' | 'SIGCONT'): void {
  for (const { pid } of lab.vms()) process.kill(pid, signal);
}

async function watchedLab(size: number) {
  const lab = openLab({ manifest: miniManifest(size) });
  const { path, events } = await watchQemuEvents(lab);
  const run = async (line: string): Promise<void> => {
    events.length = 0;
    const { exit, stderr } = await lab.run(line.split(' '), { env: { PATH: path }, timeoutMs: 900_000 });
    if (exit !== 0) throw new Error(`${line} exited with ${exit}: ${stderr}`);
  };
  const spreadMs = (name: string): number => {
    const times = events.filter((event) => event.name === name).map(({ atMs }) => atMs);
    if (times.length !== size) throw new Error(`${size} VMs sent ${times.length} ${name} events`);
    return Math.max(...times) - Math.min(...times);
  };
  return { lab, run, spreadMs, samples: { restore: [] as number[], pause: [] as number[], wake: [] as number[] } };
}

const labs = await Promise.all(sizes.map(watchedLab));
try {
  for (const { lab, run } of labs) {
    await run('up');
    signalVms(lab, 'SIGSTOP');
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const { lab, run, spreadMs, samples } of labs) {
      signalVms(lab, 'SIGCONT');
      await run(`snapshot save s${round}`);
      samples.pause.push(spreadMs('STOP'));
      samples.restore.push(await timed(() => run(`snapshot restore s${round} --yes`)));
      samples.wake.push(spreadMs('RESUME'));
      signalVms(lab, 'SIGSTOP');
    }
  }
} finally {
  for (const { lab } of labs) await lab.close();
}
process.stdout.write(`${JSON.stringify(labs.map(({ samples }) => samples))}\n`);
