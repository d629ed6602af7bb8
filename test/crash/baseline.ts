import { expect } from 'vitest';
import { type ChainLab, ChainRunner } from './chain-runner.ts';
import type { ChainedCommand } from './command-chain.ts';
import { labState } from './lab-state.ts';

/** The result of an uninterrupted run of a command in the chain. */
export interface BaselineRun {
  readonly command: ChainedCommand;
  /** The number of crash points that the command passes. */
  readonly points: number;
  readonly pointNames: readonly string[];
  readonly state: object;
}

/** Runs the chain once in a new lab. */
export async function runBaseline(lab: ChainLab, chain: readonly ChainedCommand[]): Promise<readonly BaselineRun[]> {
  const runner = new ChainRunner(lab);
  const ran: BaselineRun[] = [];
  for (const command of chain) {
    const ended = await runner.run(command);
    expect(ended.exit, ended.stderr).toBe(0);
    ran.push({ command, points: ended.points.length, pointNames: ended.points, state: await labState(lab) });
  }
  return ran;
}
