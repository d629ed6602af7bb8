import { spawn } from 'node:child_process';

/** An unrelated process for simulating pid reuse. */
export interface UnrelatedProcess {
  readonly pid: number;
  readonly isAlive: () => boolean;
  readonly end: () => void;
}

/** Starts a program as the leader of a process group of its own. */
export function startUnrelatedProcess([program = '', ...words]: readonly string[]): UnrelatedProcess {
  const child = spawn(program, words, { detached: true, stdio: 'ignore' });
  if (child.pid === undefined) throw new Error(`${program} could not be started`);
  return {
    pid: child.pid,
    isAlive: () => child.exitCode === null && child.signalCode === null,
    end: () => {
      child.kill('SIGKILL');
    },
  };
}
