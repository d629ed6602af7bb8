import { expect } from 'vitest';
import { type ChainLab, type ChainRun, ChainRunner, type KillPoint } from './chain-runner.ts';
import type { ChainedCommand } from './command-chain.ts';
import { expectNoDuplicateVms, labState } from './lab-state.ts';
import { repeatedEffects } from './repeated-effects.ts';

/** Counts kills of first runs and of recovery runs. */
export interface Kills {
  first: number;
  second: number;
}

/**
 * Kills consecutive runs of a command at the given points, then lets it finish. Asserts that the result matches the
 * baseline, with no duplicate resource and no repeated effect.
 */
export async function killAndFinish(
  lab: ChainLab,
  command: ChainedCommand,
  { deaths, state, kills }: { readonly deaths: readonly KillPoint[]; readonly state: object; readonly kills: Kills },
): Promise<void> {
  const runner = new ChainRunner(lab);
  const runs: ChainRun[] = [];
  const died: string[] = [];
  for (const death of deaths) {
    const killed = await runner.run(command, death);
    runs.push(killed);
    if (killed.signal === 'SIGKILL') {
      died.push(`${death.at} ${killed.points.at(-1) ?? ''} ${death.afterMs ?? ''}`.trimEnd());
      kills[died.length === 1 ? 'first' : 'second'] += 1;
    }
    expectNoDuplicateVms(lab);
  }
  const name = `${command.words.join(' ')}, killed at ${died.join(' and at ')}`;
  const again = await runner.run(command);
  expect(again.exit, `${name}: ${again.stderr}`).toBe(0);
  expect(await labState(lab), name).toEqual(state);
  if (command.startsOver !== true) expect(repeatedIn([...runs, again]), name).toEqual([]);
}

function repeatedIn(runs: readonly ChainRun[]): readonly string[] {
  return runs.flatMap(({ points }, index) =>
    repeatedEffects(
      runs.slice(0, index).flatMap((earlier) => earlier.points),
      points,
    ),
  );
}
