import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RunningCommand } from '../lab/run-command.ts';

export interface KillMoment {
  /** The state directory. */
  readonly state: string;
  /** How many more commits the command may make. */
  readonly commits: number;
  /** The delay after the last of those commits appears. */
  readonly afterMs: number;
}

/** Kills the command, but not its children, at the given moment. Returns false if it had already exited. */
export async function killAt(command: RunningCommand, moment: KillMoment): Promise<boolean> {
  const goal = newestVersion(moment.state) + moment.commits;
  const { child } = command;
  while (child.exitCode === null && newestVersion(moment.state) < goal) await sleep(1);
  await sleep(moment.afterMs);
  child.kill('SIGKILL');
  return (await command.finished).signal === 'SIGKILL';
}

function newestVersion(state: string): number {
  try {
    const versions = readdirSync(state).filter((name) => /^\d{10}\.json$/u.test(name));
    return Math.max(0, ...versions.map((name) => Number.parseInt(name, 10)));
  } catch {
    return 0;
  }
}
