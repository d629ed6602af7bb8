import { expect } from 'vitest';
import { isRelease, seed } from '../../setup/sampling.ts';
import { runBaseline } from '../baseline.ts';
import type { KillPoint } from '../chain-runner.ts';
import type { Cycle } from '../command-chain.ts';
import { buildCrashCli } from '../crash-build.ts';
import { killAndFinish } from '../kill-and-finish.ts';
import { openCycle, runUninterrupted } from '../open-cycle.ts';
import { seededRandom } from '../random.ts';
import { sample } from '../sample.ts';

/**
 * Kills each command of the cycle at a sample of its distinct points on the fake QEMU, and asserts that a rerun gives
 * the result of an uninterrupted run. In the quick tier, each command gets one of its trials.
 */
export async function killCycle(cycle: Cycle): Promise<void> {
  const lab = await openCycle(cycle, await buildCrashCli());
  const random = seededRandom(seed);
  const plans = (await runBaseline(lab, cycle.commands)).map(({ command, pointNames, state }) => {
    expect(pointNames.length).toBeGreaterThanOrEqual(10);
    const all = trialsOf(pointNames);
    return { command, state, trials: isRelease ? sample(all, 5) : [all[Math.floor(random() * all.length)]] };
  });
  const rounds = Math.max(...plans.map(({ trials }) => trials.length));
  const kills = { first: 0, second: 0 };
  for (let round = 0; round < rounds; round += 1) {
    for (const { command, state, trials } of plans) {
      const deaths = trials[round];
      await (deaths === undefined
        ? runUninterrupted(lab, command)
        : killAndFinish(lab, command, { deaths, state, kills }));
    }
  }
  process.stderr.write(`${kills.first} commands were killed, and ${kills.second} again during recovery\n`);
  const planned = plans.flatMap(({ trials }) => trials);
  expect(kills.first).toBe(planned.length);
  // A recovery with little work can end before its kill.
  if (isRelease) expect(kills.second).toBeGreaterThan(planned.filter((deaths) => deaths.length > 1).length / 2);
}

/** A trial lists the kills of consecutive runs. Every third point has another trial that also kills the recovery. */
function trialsOf(pointNames: readonly string[]): readonly (readonly KillPoint[])[] {
  const points = distinctPoints(pointNames);
  const repeated = points.filter((_, index) => index % 3 === seed % 3);
  return [
    ...points.map((point) => [point]),
    ...repeated.map((point, index) => [point, { at: 1 + ((index * 5) % 16) }]),
  ];
}

/**
 * Omits the point before a commit or a step's effect if the previous call has just returned and no other is in
 * progress. A kill there leaves the same lab as a kill at the previous point.
 */
function distinctPoints(names: readonly string[]): readonly KillPoint[] {
  const points: KillPoint[] = [];
  let openCalls = 0;
  for (const [index, name] of names.entries()) {
    const [side, method, stepKind] = name.split(' ');
    const isRepeat = index > 0 && openCalls === 0 && (method === 'store.commit' || stepKind !== undefined);
    if (!isRepeat) points.push({ at: index + 1 });
    openCalls += side === 'before' ? 1 : -1;
  }
  return points;
}
