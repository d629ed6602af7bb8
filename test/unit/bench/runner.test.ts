import { expect, test } from 'vitest';
import { runSuites } from '../../../bench/runner.ts';

const builds = [
  { name: 'new', isCurrent: true },
  { name: 'old', commit: 'abc', isCurrent: false },
];

const withGoal = { rows: [{ name: 'a', series: 'a', target: { goal: 1 } }] };

function measurement(name, sample, more = {}) {
  const open = (subject) => () => subject.record(name, sample(subject.build, subject));
  return { groups: [name], rounds: 5, rows: [{ name, series: name }], open, ...more };
}

function fail() {
  throw new Error('unknown command');
}

async function run(suites, signal = new AbortController().signal) {
  const lines = [];
  const hasPassed = await runSuites(suites, builds, { print: (line) => lines.push(line), progress: () => {}, signal });
  return { hasPassed, output: lines.join('\n') };
}

test('the builds swap their order each round, and a suite opens and closes a shared lab once for each', async () => {
  const events = [];
  const lab = async (subject) => {
    events.push(`+${subject.build.name}`);
    subject.defer(() => events.push(`-${subject.build.name}`));
  };
  const open = async (subject) => {
    await subject.once(lab);
    return () => events.push(subject.build.name);
  };
  await run([[measurement('a', null, { open, rounds: 3 }), measurement('b', null, { open, rounds: 1 })]]);
  expect(events.join(' ')).toBe('+new +old new old old new new old new old -new -old');
});

test.each([
  ['this build is slower', ({ isCurrent }) => (isCurrent ? 2 : 1), {}, false, 'FAILED: a (slower)'],
  ['this build fails', ({ isCurrent }) => (isCurrent ? fail() : 1), {}, false, 'FAILED: a (did not finish)'],
  ['a sample is not a number', () => Number.NaN, {}, false, 'FAILED: a (invalid)'],
  ['the other build fails', ({ isCurrent }) => (isCurrent ? 1 : fail()), {}, true, 'not compared: a (old could not'],
  ['only this build runs', () => 1, { aloneReason: 'source' }, true, 'not compared: a (source)'],
  ['there is one round', () => 1, { rounds: 1 }, true, 'not judged: a'],
  ['a goal is missed', () => 2, withGoal, false, 'FAILED: a (result 2 ms, goal of 1 ms MISSED)'],
  ['a goal is missed within the spread', () => 1.04, withGoal, true, 'uncertain goal: a (result 1.04 ms'],
  ['a goal is missed in a single round', () => 2, { ...withGoal, rounds: 1 }, true, 'uncertain goal: a (result 2 ms'],
  ['the host lacks a tool', fail, { skipReason: () => 'tool' }, true, 'skipped: a (tool)'],
])('the run continues and reports that %s', async (_name, sample, more, expected, finding) => {
  const { hasPassed, output } = await run([[measurement('a', sample, more), measurement('b', () => 1)]]);
  expect(hasPassed).toBe(expected);
  expect(output).toContain(finding);
  expect(output).toContain('b: same');
});

test('the other build shares a baseline that only this build records', async () => {
  const boot = measurement('boot', () => 100, { rounds: 1, aloneReason: 'slow' });
  const rows = [{ name: 'copy', series: 'copy', baseline: 'boot' }];
  const { output } = await run([[boot, measurement('copy', ({ isCurrent }) => (isCurrent ? 5 : 8), { rows })]]);
  expect(output).toMatch(/new +5 ms .* 0.05× of 100 ms\n +old +8 ms .* 0.08× of 100 ms/u);
});

test('an interruption ends a waiting round, closes its labs and starts nothing more', async () => {
  const interruption = new AbortController();
  const events = [];
  const open = (subject) => () => {
    subject.defer(() => events.push('closed'));
    return new Promise(() => interruption.abort());
  };
  const suites = [[measurement('a', null, { open })], [measurement('b', () => events.push('b'))]];
  expect((await run(suites, interruption.signal)).hasPassed).toBe(false);
  expect(events).toEqual(['closed']);
});

test.each([
  ['abc', 7, /goal of 0\.8× met[^]* 0\.7× of 10 ms/u],
  ['abc', 9, /goal of 0\.8× MISSED[^]* 0\.9× of 10 ms/u],
  ['def', 9, /^[^×]*$/u],
])('a row is divided by the other build only if that has its commit: %s, %i', async (baselineCommit, timeMs, text) => {
  const rows = [{ name: 'a', series: 'a', baselineCommit, target: { goal: 0.8 } }];
  const { hasPassed, output } = await run([[measurement('a', ({ isCurrent }) => (isCurrent ? timeMs : 10), { rows })]]);
  expect(output).toMatch(text);
  expect(hasPassed).toBe(!output.includes('MISSED'));
});
