import { expect, test } from 'vitest';
import { converge } from '../../src/engine/converge/converge.ts';
import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
import { bringUp, lab, twoNodes, upRequest, valueOf } from '../unit/engine/lab.ts';
import { modelPorts } from '../fakes/model-ports.ts';
import { endState } from './model/end-state.ts';
import { withCrashPoints } from './crash-ports.ts';
import { createCrashTrigger } from './crash-trigger.ts';
import { cloneLab } from './model/clone-lab.ts';
import { sample, upTo } from './sample.ts';
import { expectModelSuggestionsParse } from './suggestions.ts';

test('a rerun or up completes a peer introduction killed at any point', async () => {
  const again = {
    recreate: (ports: EnginePorts) => converge(ports, upRequest(twoNodes, { command: 'recreate', scope: ['node-1'] })),
    up: (ports: EnginePorts) => converge(ports, upRequest(twoNodes)),
  };
  const begun = lab();
  await bringUp(begun, twoNodes);
  const whole = cloneLab(begun);
  const points: string[] = [];
  const counted = { reach: (point: string) => Promise.resolve(void points.push(point)) };
  valueOf(await again.recreate(withCrashPoints(whole.ports, counted)));
  const right = endState(whole.host, whole.store.history.at(-1));
  const from = 1 + points.findLastIndex((point) => point.includes('remove_other_life'));
  expect(from).toBeGreaterThan(0);
  expect(points.slice(from).filter((point) => point.includes('guest.runScript'))).toHaveLength(2);
  for (const next of ['recreate', 'up'] as const) {
    for (const at of sample(upTo(points.length).slice(from), 3)) {
      const it = cloneLab(begun);
      const trigger = createCrashTrigger(at);
      await Promise.race([again.recreate(withCrashPoints(it.ports, trigger)), trigger.death]);
      await expectModelSuggestionsParse(it, `killed at ${at}`);
      const ended = valueOf(await again[next](modelPorts(it.host, { store: it.store, pid: 3 })));
      const name = `killed ${points[at - 1]}, then ${next}`;
      expect(ended.status, name).toBe('complete');
      expect(endState(it.host, it.store.history.at(-1)), name).toEqual(right);
    }
  }
});
