import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CommandOptions } from '../lab/open-lab.ts';
import type { Finished, RunningCommand } from '../lab/run-command.ts';
import type { ChainLab } from './chain-runner.ts';

/** A suspended command from the halting build. */
export interface HaltedCommand {
  readonly words: readonly string[];
  readonly pid: number;
  readonly isOwner: boolean;
  /** The point at which the command is suspended. */
  readonly point: string;
  /** Resumes the command and waits for its exit. The result lists the points passed after resuming. */
  readonly resume: () => Promise<Finished & { readonly points: readonly string[] }>;
}

let number = 0;

/** Starts a command that halts at the numbered or named point. Returns null if it exits before that point. */
export async function haltedCommand(
  { lab, env }: ChainLab,
  words: readonly string[],
  { at, ...how }: { readonly at: number | string } & Pick<CommandOptions, 'env'>,
): Promise<HaltedCommand | null> {
  number += 1;
  const log = join(lab.folder, `halted-${number}.log`);
  const told = { PADDOCK_HALT_AT: String(at), PADDOCK_CRASH_LOG: log };
  const command = lab.start(words, { env: { ...env, ...how.env, ...told } });
  if (!(await halts(command))) {
    rmSync(log, { force: true });
    return null;
  }
  return asHalted({ lab, words, command, log, resume: () => command.child.kill('SIGCONT') });
}

interface Halting {
  readonly lab: ChainLab['lab'];
  readonly words: readonly string[];
  readonly command: RunningCommand;
  /** The file in which the command logs the points that it passes. */
  readonly log: string;
  readonly resume: () => void;
}

/** Wraps a command that is already suspended or blocked. */
export function asHalted({ lab, words, command, log, resume }: Halting): HaltedCommand {
  const pid = command.child.pid ?? 0;
  const before = linesOf(log);
  return {
    words,
    pid,
    isOwner: ownerOf(lab) === pid,
    point: before.at(-1) ?? '',
    resume: async () => {
      resume();
      const finished = await command.finished;
      const points = linesOf(log).slice(before.length);
      rmSync(log, { force: true });
      return { ...finished, points };
    },
  };
}

/** Resolves to true when the process is suspended, or false when it exits. */
export async function halts({ child }: RunningCommand): Promise<boolean> {
  while (child.exitCode === null && child.signalCode === null) {
    if (isStopped(child.pid ?? 0)) return true;
    await sleep(10);
  }
  return false;
}

function isStopped(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)?.startsWith('T') === true;
  } catch {
    return false;
  }
}

function ownerOf(lab: ChainLab['lab']): number | null {
  try {
    return lab.state().fence.owner?.identity.pid ?? null;
  } catch {
    return null;
  }
}

function linesOf(log: string): readonly string[] {
  try {
    return readFileSync(log, 'utf8').trimEnd().split('\n');
  } catch {
    return [];
  }
}
