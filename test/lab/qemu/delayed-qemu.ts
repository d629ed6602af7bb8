import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** A wrapper process that executes QEMU only after the test releases it. */
export interface DelayedQemu {
  /** Put this first on PATH. */
  readonly folder: string;
  /** Resolves once a VM was launched with it. */
  readonly launched: () => Promise<void>;
  readonly letBegin: () => void;
  /** Waits for the delayed QEMU to exit. Throws on timeout. */
  readonly ended: () => Promise<void>;
}

const launchLimitMs = 60_000;
const endLimitMs = 20_000;

/** Installs the wrapper for the QEMU on `path`. Only VM launches are delayed. */
export function installDelayedQemu(folder: string, path: string): DelayedQemu {
  const own = join(folder, 'late');
  mkdirSync(own);
  const launched = join(own, 'launched');
  const program = path.split(':').find((each) => existsSync(join(each, 'qemu-system-x86_64')));
  if (program === undefined) throw new Error('no QEMU');
  const emulator = join(program, 'qemu-system-x86_64');
  const first = [
    '#!/bin/bash',
    `case " $* " in *" -uuid "*) ;; *) exec ${emulator} "$@" ;; esac`,
    // Wait under another name, without arguments or lab paths, so that the process is not mistaken for QEMU.
    `echo $$ > ${join(own, 'pid')}`,
    `printf '%s\\0' "$@" > ${launched}.new && mv ${launched}.new ${launched}`,
    `cd ${own} && exec bash ./late.sh`,
  ];
  writeFileSync(join(own, 'qemu-system-x86_64'), `${first.join('\n')}\n`, { mode: 0o755 });
  const then = [
    'while [ ! -e begun ]; do sleep 0.05; done',
    "mapfile -d '' words < launched",
    `cd / && exec ${emulator} "\${words[@]}"`,
  ];
  writeFileSync(join(own, 'late.sh'), `${then.join('\n')}\n`);
  return {
    folder: own,
    launched: async () => {
      if (!(await pollUntil(() => existsSync(launched), launchLimitMs))) throw new Error('no VM was launched');
    },
    letBegin: () => {
      writeFileSync(join(own, 'begun'), '');
    },
    ended: async () => {
      const pid = readFileSync(join(own, 'pid'), 'latin1').trim();
      if (!(await pollUntil(() => isGone(pid), endLimitMs))) throw new Error(`the late QEMU (pid ${pid}) did not exit`);
    },
  };
}

/** Polls the condition. Returns false on timeout. */
async function pollUntil(condition: () => boolean, limitMs: number): Promise<boolean> {
  const deadline = performance.now() + limitMs;
  while (!condition()) {
    if (performance.now() > deadline) return false;
    await sleep(20);
  }
  return true;
}

/** A zombie has an empty command line. */
function isGone(pid: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'latin1') === '';
  } catch {
    return true;
  }
}
