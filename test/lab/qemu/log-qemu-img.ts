import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../open-lab.ts';

export interface LoggedQemuImg {
  /** The environment that makes commands use the wrapper. */
  readonly env: { readonly PATH: string };
  /** The qemu-img subcommands run so far. */
  readonly verbs: () => readonly string[];
  /** Ends the effect of `slowDown`. */
  readonly speedUp: () => void;
  /** Delays each image write from the next `resize` on. */
  readonly slowDown: () => void;
  /** The number of writes that the slowed process has begun, and its pid after the first write. */
  readonly writes: () => { readonly begun: number; readonly pid: number | null };
}

/** Long enough for a test to see a write before the next one. */
const microsecondsForEachWrite = 700_000;

/** Wraps the real qemu-img to log its calls. */
export function logQemuImg(lab: Lab): LoggedQemuImg {
  const folder = join(lab.folder, 'tools');
  mkdirSync(folder);
  const real = execFileSync('sh', ['-c', 'command -v qemu-img'], { encoding: 'utf8' }).trim();
  const [log, told, trace] = ['log', 'told', 'trace'].map((name) => join(folder, name));
  writeFileSync(log, '');
  writeFileSync(told, '');
  const script = `#!/bin/sh
echo "$1" >>'${log}'
[ "$1" = resize ] || exec '${real}' "$@"
case $(cat '${told}') in
  slow) exec strace -f -qq -o '${trace}' -e trace=pwrite64 \\
    -e inject=pwrite64:delay_exit=${microsecondsForEachWrite} '${real}' "$@" ;;
esac
exec '${real}' "$@"
`;
  writeFileSync(join(folder, 'qemu-img'), script, { mode: 0o755 });
  return {
    env: { PATH: `${folder}:${process.env['PATH'] ?? ''}` },
    verbs: () =>
      readFileSync(log, 'utf8')
        .split('\n')
        .filter((verb) => verb !== ''),
    speedUp: () => writeFileSync(told, ''),
    slowDown: () => {
      rmSync(trace, { force: true });
      writeFileSync(told, 'slow');
    },
    writes: () => {
      const lines = existsSync(trace) ? readFileSync(trace, 'utf8').match(/^(\d+) +pwrite64\(/gmu) : null;
      return { begun: lines?.length ?? 0, pid: processOf(/\d+/u.exec(lines?.[0] ?? '')?.[0]) };
    },
  };
}

/** Returns the pid that owns a thread, or null if it has exited. */
function processOf(thread: string | undefined): number | null {
  if (thread === undefined || !existsSync(`/proc/${thread}/status`)) return null;
  return Number(/^Tgid:\s+(\d+)/mu.exec(readFileSync(`/proc/${thread}/status`, 'utf8'))?.[1] ?? Number.NaN);
}
