import { readFileSync, readdirSync } from 'node:fs';

export interface VmProcess {
  readonly pid: number;
  /** In clock ticks since the host booted, from /proc. */
  readonly startTime: string;
  readonly name: string;
  readonly uuid: string;
}

/** Lists the QEMU processes that use a path in the directory, sorted by node name. */
export function vmProcesses(folder: string): readonly VmProcess[] {
  const vms = qemuProcesses(folder).filter(({ uuid }) => uuid !== '');
  return vms.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Also lists host links and gateways, which have no machine and no UUID. */
export function qemuProcesses(folder: string): readonly VmProcess[] {
  return readdirSync('/proc').flatMap((entry) => (/^\d+$/u.test(entry) ? vmOf(Number(entry), folder) : []));
}

/** Lists what a cleanup must kill. A share's server exits with its VM only if that has connected, and a fake never does. */
export function leftoverPids(folder: string): readonly number[] {
  const servers = readdirSync('/proc').filter((entry) => /^\d+$/u.test(entry) && servesShareIn(folder, entry));
  return [...qemuProcesses(folder).map(({ pid }) => pid), ...servers.map(Number)];
}

function servesShareIn(folder: string, pid: string): boolean {
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split(/[\0 ]/u);
    return words.some((word) => word.startsWith(`--socket-path=${folder}/`));
  } catch {
    return false;
  }
}

function vmOf(pid: number, folder: string): readonly VmProcess[] {
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
    const uuid = words.includes('-uuid') ? (words[words.indexOf('-uuid') + 1] ?? '') : '';
    if ((uuid === '' && !words.includes('-nodefaults')) || !words.some((word) => word.includes(`${folder}/`)))
      return [];
    // Fields after the program's name, which may hold spaces: the state is the first, the start time the twentieth.
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? [];
    if (stat[0] === 'Z') return [];
    return [
      { pid, startTime: stat[19] ?? '', name: words[words.indexOf('-name') + 1]?.replace(/^guest=/u, '') ?? '', uuid },
    ];
  } catch {
    return [];
  }
}
