// The engine's own cost, with fake or simulated VMs.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { openFakeLab } from '../../test/crash/fake-lab.ts';
import { bundleProgram, workDirectory } from '../bundle.mjs';
import { peakMemoryMiB } from '../labs.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';

const aloneReason = 'it imports the source of this checkout';

export function engineSuites(): Suite[] {
  return [[commit()], [memory()], [simulation(2)], [simulation(64)]];
}

function commit(): Measurement {
  return {
    groups: ['commit'],
    rounds: 1,
    aloneReason,
    rows: [{ name: 'State commit of 20 nodes', series: 'commit', baseline: 'plain', target: targets.commit }],
    open: (subject) => () => {
      const times = runProgram('commit');
      subject.record('commit', ...times.commit);
      subject.record('plain', ...times.plain);
    },
  };
}

/** The memory of the fake VMs is not counted. */
function memory(): Measurement {
  const hosts = Array.from({ length: 20 }, (_, index) => `    10.10.10.${index + 10}: { nodename: n${index} }`);
  const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 128MiB, vm_disk: 16MiB, vm_disks: [] }
  hosts:
${hosts.join('\n')}
`;
  return {
    groups: ['memory'],
    rounds: 1,
    rows: [{ name: 'Peak memory of up with 20 nodes', series: 'peak', unit: 'MiB', target: targets.memory }],
    open: (subject) => async () => {
      const { program } = subject.build;
      const { lab, env, close } = await openFakeLab(manifest, program);
      subject.defer(close);
      subject.record('peak', await peakMemoryMiB(lab.with({ env }), program, ['up']));
      await close();
    },
  };
}

/**
 * Compares 200 simulated nodes with 20. Every commit writes the whole state, so its bytes grow with the square of the
 * number of nodes. A higher parallel limit reduces them, because nodes that advance together share a commit.
 */
function simulation(cpus: number): Measurement {
  const commands = ['up', 'snapshot save', 'destroy'];
  const against20 = (cost: string) => ({ series: `${cost}.200`, baseline: `${cost}.20` });
  return {
    groups: ['simulation'],
    rounds: 1,
    aloneReason,
    rows: commands.flatMap((command) => [
      { name: `Simulated ${command} of 200 nodes, ${cpus} CPUs`, ...against20(`${command}.time`) },
      { name: `State written by that ${command}, ${cpus} CPUs`, ...against20(`${command}.written`), unit: 'MiB' },
    ]),
    open: (subject) => () => {
      for (const count of [20, 200]) {
        const costs = runProgram('scale', count, cpus);
        for (const command of commands) {
          subject.record(`${command}.time.${count}`, costs[command].durationMs);
          subject.record(`${command}.written.${count}`, costs[command].writtenBytes / 2 ** 20);
        }
      }
    },
  };
}

/** Runs a program of this directory with a new lab directory as its first argument, and returns its JSON result. */
function runProgram(name: string, ...args: number[]) {
  const argv = [bundleProgram(`groups/${name}`), join(workDirectory(), name), ...args.map(String)];
  return JSON.parse(execFileSync(process.execPath, argv, { encoding: 'utf8', stdio: 'pipe' }));
}
