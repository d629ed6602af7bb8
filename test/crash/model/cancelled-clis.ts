import { expect } from 'vitest';
import type { ModelCli } from '../../unit/cli/model-cli.ts';
import { withCrashPoints } from '../crash-ports.ts';
import { sample, upTo } from '../sample.ts';
import { expectModelSuggestionsParse, expectSuggestionsParse } from '../suggestions.ts';
import { cloneLab } from './clone-lab.ts';
import { cliOn } from './killed-clis.ts';

/** Yields the lab and the command's result after a Ctrl-C at each crash point. `begun` is not changed. */
export async function* cancelledClis(begun: ModelCli, line: string, { stride = 1 } = {}) {
  const whole = await cancelAt(begun, line, () => false);
  expect(whole.result, line).toMatchObject({ exit: 0 });
  // A call does not look at the signal, so a Ctrl-C before it equals a Ctrl-C after it.
  const distinct = upTo(whole.points.length).filter((at) => whole.points[at - 1].startsWith('before '));
  let previous = '';
  for (const at of sample(distinct, stride)) {
    const { cli, result, points } = await cancelAt(begun, line, ({ length }) => length === at);
    // The command often stops at the same place as after the previous Ctrl-C.
    const outcome = [...points, result.stderr].join();
    if (outcome === previous) continue;
    previous = outcome;
    const point = `${line}, cancelled ${whole.points[at - 1]} (point ${at})`;
    expectSuggestionsParse(result.answer, point);
    await expectModelSuggestionsParse(cli, point);
    yield { cli, result, point };
  }
}

/** Runs the command on a copy of the lab, and presses Ctrl-C once `isDue` accepts the points so far. */
export async function cancelAt(begun: ModelCli, line: string, isDue: (points: readonly string[]) => boolean) {
  const lab = cloneLab(begun);
  const controller = new AbortController();
  const points: string[] = [];
  const reach = async (point: string) => {
    points.push(point);
    if (isDue(points)) controller.abort();
  };
  const ports = withCrashPoints(lab.ports, { reach });
  const result = await cliOn({ ...lab, ports, signal: controller.signal }, begun).run(line);
  return { cli: cliOn(cloneLab(lab, 3), begun), result, points };
}
