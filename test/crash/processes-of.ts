import { readFileSync } from 'node:fs';
import { processesUsing } from '../lab/processes/vm-processes.ts';

/** Maps pids to command lines for all other processes that mention a path in the directory. */
export function processesOf(folder: string): ReadonlyMap<number, string> {
  const others = processesUsing(folder).filter(({ pid }) => pid !== process.pid);
  return new Map(others.map(({ pid, words }) => [pid, words.join(' ')]));
}

/** Null if the process has ended. */
export function parentOf(pid: number): number | null {
  try {
    return Number(/^PPid:\s*(\d+)/mu.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]);
  } catch {
    return null;
  }
}
