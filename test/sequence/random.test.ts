import { randomInt } from 'node:crypto';
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { isRelease, seed } from '../setup/sampling.ts';
import { openRig, runSequence } from './run-sequence.ts';
import { Sequences } from './sequences.ts';

const sampleSize = isRelease ? 8 : 1;
const minuteMs = 60_000;
const shrinkTimeoutMs = 3 * minuteMs;
const { PADDOCK_TEST_MINUTES: minutes, PADDOCK_TEST_SEQUENCE: replayed, PADDOCK_TEST_SEED: chosenSeed } = process.env;
if (minutes !== undefined && !(Number(minutes) > 0)) throw new Error('PADDOCK_TEST_MINUTES must be a positive number');

const rig = await openRig();
afterAll(rig.close);

if (replayed === undefined) {
  test('random sequences keep every invariant', { timeout: (Number(minutes ?? 0) + 15) * minuteMs }, async () => {
    const firstSeed = minutes === undefined || chosenSeed !== undefined ? seed : randomInt(2 ** 30);
    const deadlineMs = Date.now() + Number(minutes) * minuteMs;
    const failures = new Map();
    const count = { sequences: 0, commands: 0, failed: 0 };
    while (minutes === undefined ? count.sequences < sampleSize && count.failed === 0 : Date.now() < deadlineMs) {
      const sequenceSeed = firstSeed + count.sequences;
      const [commands] = fc.sample(new Sequences(), { seed: sequenceSeed, numRuns: 1 });
      const outcome = await runSequence(rig, commands);
      count.sequences += 1;
      count.commands += outcome.executed.length;
      if (outcome.problem === null) continue;
      count.failed += 1;
      print(`sequence ${count.sequences} (PADDOCK_TEST_SEED=${sequenceSeed}): ${outcome.problem}`);
      if (failures.has(symptom(outcome))) continue;
      failures.set(symptom(outcome), describeFailure(await shrink(outcome)));
      print(failures.get(symptom(outcome)));
    }
    print(`${count.sequences} sequences from seed ${firstSeed}, ${count.commands} commands, ${count.failed} failed`);
    if (failures.size > 0) expect.fail([...failures.values()].join('\n'));
  });
} else {
  test('the given sequence keeps every invariant', async () => {
    const outcome = await runSequence(rig, JSON.parse(replayed));
    if (outcome.problem !== null) expect.fail(describeFailure(outcome));
  });
}

async function shrink(failure) {
  const deadlineMs = Date.now() + shrinkTimeoutMs;
  let smallest = failure;
  const property = fc.asyncProperty(new Sequences(), async (commands) => {
    if (commands === failure.executed) return false;
    // fast-check's own time limit would abandon a sequence that still uses the rig.
    if (Date.now() > deadlineMs) return true;
    const outcome = await runSequence(rig, commands);
    if (symptom(outcome) === symptom(failure)) smallest = outcome;
    return smallest !== outcome;
  });
  await fc.check(property, { examples: [[failure.executed]], numRuns: 1 });
  return smallest;
}

/** Keeps shrinking from drifting to another fault, and a timed run from shrinking the same fault again. */
function symptom({ problem }) {
  return problem?.split(':')[0].replaceAll(/\d+|\S*[./]\S*|lab \w/gu, '');
}

function describeFailure({ problem, log, executed }) {
  const replay = `PADDOCK_TEST_SEQUENCE='${JSON.stringify(executed)}' npx vitest run test/sequence/random`;
  return [problem, ...log.map((line) => `  ${line}`), `Replay: ${replay}`, ''].join('\n');
}

function print(text) {
  process.stdout.write(`${text}\n`);
}
