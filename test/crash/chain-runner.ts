import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Finished } from '../lab/run-command.ts';
import type { ChainedCommand } from './command-chain.ts';
import type { FakeLab } from './fake-lab.ts';
import { expectRecoverSuggestionsParse } from './suggestions.ts';

/** A lab, with fake or real machines, and the environment of its commands. */
export type ChainLab = Pick<FakeLab, 'lab' | 'env'>;

export interface KillPoint {
  /** The crash point, counted from 1. */
  readonly at: number;
  /** Delays the kill so that it lands inside the next effect. By default the kill is immediate. */
  readonly afterMs?: number;
}

export type ChainRun = Finished & { readonly points: readonly string[] };

/** Runs commands of the chain in one lab, to completion or to a crash point. */
export class ChainRunner {
  readonly #lab: ChainLab;
  readonly #log: string;

  constructor(lab: ChainLab) {
    this.#lab = lab;
    this.#log = join(lab.lab.folder, 'points.log');
  }

  /** Runs the command, killing it if requested. The result lists the crash points that it passed. */
  async run({ words, manifest }: ChainedCommand, death?: KillPoint): Promise<ChainRun> {
    if (manifest !== undefined) writeFileSync(this.#lab.lab.manifest, manifest);
    rmSync(this.#log, { force: true });
    const env = {
      ...this.#lab.env,
      PADDOCK_CRASH_LOG: this.#log,
      PADDOCK_CRASH_AT: death === undefined ? undefined : String(death.at),
      PADDOCK_CRASH_AFTER_MS: death?.afterMs === undefined ? undefined : String(death.afterMs),
    };
    const finished = await this.#lab.lab.run(words, { env });
    const points = pointsOf(this.#log);
    if (finished.signal === 'SIGKILL') await expectRecoverSuggestionsParse(this.#lab, `killed ${points.at(-1)}`);
    return { ...finished, points };
  }
}

function pointsOf(log: string): readonly string[] {
  try {
    return readFileSync(log, 'utf8').trimEnd().split('\n');
  } catch {
    return [];
  }
}
