import { expect } from 'vitest';
import type { Lab } from '../lab/open-lab.ts';
import { ChainRunner } from './chain-runner.ts';

/** Kills `reload` at its first crash point, its rerun at the second, and so on until a run is about to launch the VM. */
export async function killReloadUntilLaunch(lab: Lab): Promise<void> {
  const runner = new ChainRunner({ lab, env: {} });
  for (let at = 1; ; at += 1) {
    const { signal, points, stderr } = await runner.run({ words: ['reload'] }, { at });
    expect(signal, stderr).toBe('SIGKILL');
    if (points.some((point) => point.includes(' start_vm '))) return;
  }
}
