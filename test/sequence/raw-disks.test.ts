// Fixed sequences with a raw disk. The random sample need not contain them.
import { afterAll, expect, test } from 'vitest';
import { openRig, runSequence } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

const up = { kind: 'up', lab: 'a', image: 'base', nodes: 2, cache: false };
const disk = { lab: 'a', node: 'web', disk: 'osd' };
const write = { kind: 'write', ...disk, at: 'end', zeros: false };
const resize = { kind: 'resize', ...disk, byMiB: 1 };
const destroy = { kind: 'destroy', lab: 'a', node: 'web' };
const adopt = { kind: 'adopt', lab: 'a' };
const clone = { kind: 'clone', lab: 'a', to: 'b', snapshot: null, diskOnly: false };
const cached = { ...up, cache: true };

test.each([
  ['adopting a raw disk, first attached and then retained', [up, resize, write, adopt, destroy, adopt, up]],
  [
    'adopting a retained raw disk of a clone',
    [up, write, clone, { ...destroy, lab: 'b' }, { ...adopt, lab: 'b' }, { ...up, lab: 'b' }],
  ],
  ['starting a second lab from the cache', [cached, write, { ...cached, lab: 'b' }, { ...write, lab: 'b' }]],
])('%s', async (_name, commands) => {
  const { problem, log, executed } = await runSequence(rig, commands);
  expect(problem, log.join('\n')).toBeNull();
  expect(executed).toEqual(commands);
});
