import { expect, test } from 'vitest';
import { stepTimeline } from '../../../src/operations/inspect/history-view.ts';

function at(second) {
  return `2026-01-01T00:00:${String(second).padStart(2, '0')}.000Z`;
}

function step(kind, from, to) {
  return {
    id: `meta/${kind}`,
    node: 'meta',
    kind,
    disk: null,
    state: 'complete',
    startedAt: from === null ? null : at(from),
    endedAt: to === null ? null : at(to),
    durationMs: from === null || to === null ? null : (to - from) * 1000,
    error: null,
  };
}

test('each step is drawn at its position on the timeline', () => {
  const lines = stepTimeline(
    {
      startedAt: at(0),
      endedAt: at(40),
      steps: [step('first', 0, 10), step('second', 10, 39), step('open', 39, null), step('never', null, null)],
    },
    {},
  );
  expect(lines.slice(1).map((line) => line.replace(/^.*?(?=[·█]|$)/u, ''))).toEqual([
    '█'.repeat(11),
    `${'·'.repeat(10)}${'█'.repeat(30)}`,
    `${'·'.repeat(39)}█?`,
    '',
  ]);
  expect(lines[0]).toMatch(/40\.0 s$/u);
});

test('bars stay within the timeline if the clock was set back', () => {
  const lines = stepTimeline({ startedAt: at(30), endedAt: at(10), steps: [step('odd', 5, 2)] }, {});
  expect(lines.at(-1)).toMatch(/█$/u);
});
