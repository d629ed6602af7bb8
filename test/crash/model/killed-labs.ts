// The labs that a command leaves on the model host when it is killed at each of its crash points.
import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import type { ModelPorts } from '../../fakes/model-ports.ts';
import type { Lab } from '../../unit/engine/lab.ts';
import { withCrashPoints } from '../crash-ports.ts';
import { createCrashTrigger } from '../crash-trigger.ts';
import { sample } from '../sample.ts';
import { expectModelSuggestionsParse } from '../suggestions.ts';
import { cloneData, cloneLab, type LabData } from './clone-lab.ts';

type Command = (ports: ModelPorts) => Promise<unknown>;

export interface KillOptions {
  /** The arguments of `sample`. Prefer an odd stride, because `before` and `after` points alternate. */
  readonly stride?: number;
  readonly offset?: number;
  /** The test fails if the command has fewer points. */
  readonly minPoints?: number;
  /** Later points are ignored. */
  readonly lastPoint?: number;
}

interface Point {
  readonly at: number;
  readonly name: string;
  /** The lab at this point, or null if another call was in progress. That call still finishes after a kill. */
  readonly data: LabData | null;
}

/**
 * Yields the lab after each kill, with the ports of a new process. Consecutive kills that leave equal data are yielded
 * once. `begun` is not changed. Fails if a command that is suggested after a kill does not parse.
 */
export async function* killedLabs(begun: Lab, command: Command, options: KillOptions = {}) {
  const { stride = 1, offset = 0, minPoints = 1, lastPoint = null } = options;
  const pid = begun.ports.processes.self().pid + 1;
  const points = await recordPoints(cloneLab(begun, pid), command, lastPoint);
  expect(points.length).toBeGreaterThanOrEqual(minPoints);
  let previous: LabData | undefined;
  for (const { at, name, data } of sample(points, stride, offset)) {
    const left = data ?? (await runUntilKilled(cloneLab(begun, pid), command, createCrashTrigger(at)));
    if (previous !== undefined && isSame(previous, left)) continue;
    previous = left;
    const label = `killed ${name} (point ${at})`;
    await expectModelSuggestionsParse(left, label);
    yield { killed: cloneLab(left, pid + 1), at, label };
  }
}

/** Copies the lab during a single run, which is much faster than a separate run for each point. */
async function recordPoints(lab: Lab, command: Command, lastPoint: number | null): Promise<readonly Point[]> {
  const trigger = createCrashTrigger(lastPoint);
  const points: Point[] = [];
  let openCalls = 0;
  const reach = (name: string): Promise<void> => {
    if (name.startsWith('after ')) openCalls -= 1;
    points.push({ at: points.length + 1, name, data: openCalls === 0 ? cloneData(lab) : null });
    if (name.startsWith('before ')) openCalls += 1;
    return trigger.reach(name);
  };
  await runUntilKilled(lab, command, { reach, death: trigger.death });
  return points.slice(0, lastPoint ?? undefined);
}

async function runUntilKilled(lab: Lab, command: Command, trigger): Promise<Lab> {
  await Promise.race([command(withCrashPoints(lab.ports, trigger)), trigger.death]);
  // Lets the calls in progress finish, and releases the command's pending waits.
  await setImmediate();
  return lab;
}

function isSame(first: LabData, second: LabData): boolean {
  const contents = ({ host, store }: LabData) => [store.history.at(-1), store.archived, store.inputs, host];
  return isDeepStrictEqual(contents(first), contents(second));
}
