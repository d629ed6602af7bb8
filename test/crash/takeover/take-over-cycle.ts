import { writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { isRelease, seed } from '../../setup/sampling.ts';
import type { ChainedCommand, Cycle } from '../command-chain.ts';
import { buildCrashCli } from '../crash-build.ts';
import type { FakeLab } from '../fake-lab.ts';
import { haltedCommand } from '../halted-command.ts';
import { openCycle, runUninterrupted } from '../open-cycle.ts';
import { seededRandom } from '../random.ts';
import { sample, upTo } from '../sample.ts';
import { takeOver } from '../take-over.ts';

/**
 * Suspends the named commands of the cycle at a sample of their points, and lets a second run take over the lock.
 * Unlike kills, adjacent points differ here, because the resumed command reads the lab between them. In the quick tier,
 * each command is suspended at one point.
 */
export async function takeOverCycle(cycle: Cycle, names: readonly string[]): Promise<void> {
  const lab = await openCycle(cycle, await buildCrashCli('halting-compose.program.ts'));
  const random = seededRandom(seed);
  const plans = [];
  for (const command of cycle.commands) {
    const count = await runUninterrupted(lab, command);
    // A command holds no lock at its first and last points.
    const points = isRelease ? sample(upTo(count), 12) : [2 + Math.floor(random() * (count - 2))];
    plans.push({ command, points: names.includes(command.words[0]) ? points : [] });
  }
  const rounds = Math.max(...plans.map(({ points }) => points.length));
  let fenced = 0;
  for (let round = 0; round < rounds; round += 1) {
    for (const { command, points } of plans) {
      if (round >= points.length) await runUninterrupted(lab, command);
      else if ((await takeOverAt(lab, command, points[round])) === 'fenced') fenced += 1;
    }
  }
  process.stderr.write(`${fenced} live commands were taken over\n`);
  expect(fenced).toBeGreaterThan(plans.flatMap(({ points }) => points).length / 2);
}

async function takeOverAt(lab: FakeLab, { words, manifest }: ChainedCommand, at: number) {
  if (manifest !== undefined) writeFileSync(lab.lab.manifest, manifest);
  const halted = await haltedCommand(lab, words, { at });
  if (halted === null) throw new Error(`${words.join(' ')} never reached point ${at}`);
  return takeOver(lab, halted, [words]);
}
