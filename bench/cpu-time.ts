// Measures the CPU time of a lab's processes. That of QEMU includes the guest's.
import { readdirSync, readFileSync } from 'node:fs';
import type { Lab } from '../test/lab/open-lab.ts';

const msPerTick = 10;

/** QEMU, the switch and its gateway, the relay, virtiofsd and ssh all have a path of the lab on their command lines. */
export function processesOf({ folder }: Lab): number[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(folder);
    } catch {
      return false;
    }
  });
}

export function cpuMs(pids: readonly number[]): number {
  const ticks = pids.flatMap((pid) =>
    readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ').slice(11, 13),
  );
  return msPerTick * ticks.reduce((sum, count) => sum + Number(count), 0);
}
