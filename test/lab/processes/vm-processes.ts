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
  return processesUsing(folder)
    .map(({ pid, startTime, words }) => {
      const name = words[words.indexOf('-name') + 1]?.replace(/^guest=/u, '') ?? '';
      return { pid, startTime, name, uuid: uuidOf(words) };
    })
    .filter(({ uuid }) => uuid !== '')
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Lists what a cleanup must kill. A share's server exits with its VM only if that has connected, and a fake never does. */
export function leftoverPids(folder: string): readonly number[] {
  // Host links and gateways have no machine and no UUID.
  const isQemu = (words: string[]) => uuidOf(words) !== '' || words.includes('-nodefaults');
  const servesShare = (words: string[]) => ` ${words.join(' ')}`.includes(` --socket-path=${folder}/`);
  return processesUsing(folder)
    .filter(({ words }) => isQemu(words) || servesShare(words))
    .map(({ pid }) => pid);
}

const uuidOf = (words: string[]) => (words.includes('-uuid') ? (words[words.indexOf('-uuid') + 1] ?? '') : '');

/** Lists the live processes whose command line has a path in the directory. */
export function processesUsing(folder: string) {
  return readdirSync('/proc').flatMap((entry) => (/^\d+$/u.test(entry) ? processOf(Number(entry), folder) : []));
}

function processOf(pid: number, folder: string) {
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
    if (!words.some((word) => word.includes(`${folder}/`))) return [];
    // Fields after the program's name, which may hold spaces: the state is the first, the start time the twentieth.
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? [];
    return stat[0] === 'Z' ? [] : [{ pid, startTime: stat[19] ?? '', words }];
  } catch {
    return [];
  }
}
