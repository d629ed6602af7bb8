import { expect, onTestFinished } from 'vitest';
import { ChainRunner } from './chain-runner.ts';
import { type ChainedCommand, type Cycle, firstManifest } from './command-chain.ts';
import type { CrashBuild } from './crash-build.ts';
import { type FakeLab, openFakeLab } from './fake-lab.ts';

export const cycleTimeoutMs = 30 * 60_000;

/** Opens a lab at the start of the cycle, and closes it after the current test. */
export async function openCycle({ setup }: Cycle, build: CrashBuild): Promise<FakeLab> {
  const lab = await openFakeLab(firstManifest, build.path);
  onTestFinished(lab.close);
  for (const command of setup) await runUninterrupted(lab, command);
  return lab;
}

/** Returns the number of crash points that the command passed. */
export async function runUninterrupted(lab: FakeLab, command: ChainedCommand): Promise<number> {
  const { exit, stderr, points } = await new ChainRunner(lab).run(command);
  expect(exit, stderr).toBe(0);
  return points.length;
}
