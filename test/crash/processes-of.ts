import { readdirSync, readFileSync } from 'node:fs';

/** Maps pids to command lines for all other processes that mention a path in the directory. */
export function processesOf(folder: string): ReadonlyMap<number, string> {
  const found = readdirSync('/proc').flatMap((entry): [number, string][] => {
    const pid = Number(entry);
    if (!Number.isInteger(pid) || pid === process.pid) return [];
    const words = commandLine(pid);
    return words.includes(`${folder}/`) ? [[pid, words]] : [];
  });
  return new Map(found);
}

/** Null if the process has ended. */
export function parentOf(pid: number): number | null {
  try {
    return Number(/^PPid:\s*(\d+)/mu.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]);
  } catch {
    return null;
  }
}

function commandLine(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
  } catch {
    return '';
  }
}
