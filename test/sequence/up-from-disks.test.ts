// Fixed sequences with `up --from`, which compare the data of every disk. The random sample need not contain them.
import { afterAll, expect, test } from 'vitest';
import { openRig, runSequence } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

const up = { kind: 'up', lab: 'a', image: 'base', nodes: 2, cache: false };
const write = { kind: 'write', lab: 'a', node: 'db', disk: '/data', at: 'end', zeros: false };
const power = (verb) => ({ kind: 'power', lab: 'a', node: 'db', verb });
const from = (lab, to) => ({ kind: 'upFrom', lab, to });
const addStep = { kind: 'addStep', takesNameOf: null };

test.each([
  ['a copy of a copy, with a new step', [up, write, from('a', 'b'), { ...write, lab: 'b' }, addStep, from('b', 'c')]],
  [
    'copies of a node that was suspended twice',
    [up, power('suspend'), from('a', 'b'), power('start'), write, power('suspend'), from('a', 'c'), power('start')],
  ],
])('%s', async (_name, commands) => {
  const { problem, log, executed } = await runSequence(rig, commands);
  expect(problem, log.join('\n')).toBeNull();
  expect(executed).toEqual(commands);
});
