import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildCrashCli } from './crash-build.ts';
import { commandChain, firstManifest } from './command-chain.ts';
import { type FakeLab, openFakeLab } from './fake-lab.ts';
import { killAndFinish } from './kill-and-finish.ts';
import { runBaseline, type BaselineRun } from './baseline.ts';
import { isFull, seed } from '../setup/sampling.ts';

/** The number of labs that run in parallel. */
const parallelLabs = 2;

/**
 * A full run tests every crash point. Other runs take a sample and print the seed. The model host tests are fast and
 * always cover every point.
 */
const shares = isFull ? [1, 2, 3, 4, 5, 6, 7, 8] : [1];
const stride = isFull ? shares.length : 12;

let labs: readonly FakeLab[] = [];
let undisturbed: readonly BaselineRun[] = [];
const kills = { first: 0, second: 0 };

beforeAll(async () => {
  const built = await buildCrashCli();
  labs = await Promise.all(Array.from({ length: parallelLabs }, () => openFakeLab(firstManifest, built.path)));
  const [lab] = labs;
  if (lab === undefined) throw new Error('no lab');
  undisturbed = await runBaseline(lab, commandChain);
}, 180_000);

afterAll(async () => {
  const words = `the command was killed at ${kills.first} points, and ${kills.second} times again in the run after that (seed ${seed})\n`;
  process.stderr.write(words);
  await Promise.all(labs.map((lab) => lab.close()));
});

test.each(shares)(
  'rerunning a killed command gives the same result as an uninterrupted run (shard %i)',
  async (share) => {
    const rounds = Math.max(...undisturbed.map((each) => each.points));
    expect(undisturbed.map((each) => each.points).filter((points) => points < 10)).toEqual([]);
    let next = isFull ? share : 1 + (seed % stride);
    await Promise.all(
      labs.map(async (lab) => {
        for (let round = (next += stride) - stride; round <= rounds; round = (next += stride) - stride) {
          await killRound(lab, round);
        }
      }),
    );
  },
  1_800_000,
);

/**
 * Runs the chain, killing each command at this round's point. A command with fewer points is killed twice elsewhere.
 */
async function killRound(lab: FakeLab, round: number): Promise<void> {
  for (const { command, points, state } of undisturbed) {
    const moments = round <= points ? [round] : [1 + ((round * 7) % points), 1 + ((round * 5) % 16)];
    await killAndFinish(lab, command, { deaths: moments.map((at) => ({ at })), state, kills });
  }
}

test('the run killed enough commands', () => {
  expect(kills.first).toBeGreaterThanOrEqual(isFull ? 300 : 40);
  expect(kills.second).toBeGreaterThanOrEqual(isFull ? 100 : 10);
});
