// Sequences that once broke an invariant. The random sample need not contain them.
import { afterAll, expect, test } from 'vitest';
import { openRig, runSequence } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

const up = { kind: 'up', lab: 'a', image: 'base', nodes: 1, cache: false };
const save = { kind: 'save', lab: 'a', snapshot: 's1', node: null, diskOnly: false };
const restore = { kind: 'restore', lab: 'a', snapshot: 's1', node: null, diskOnly: false };
const resize = { kind: 'resize', lab: 'a', node: 'db', disk: '/data', byMiB: 1 };
const clone = { kind: 'clone', lab: 'a', to: 'b', snapshot: null, diskOnly: false };
const adopt = { kind: 'adopt', lab: 'a' };
const stop = { kind: 'power', lab: 'a', node: null, verb: 'stop' };
const rename = { kind: 'changeStep', step: 0, verb: 'rename' };
const withWork = [
  up,
  { kind: 'makePrivate', lab: 'a', node: 'db', image: 'base' },
  { kind: 'work', lab: 'a', node: 'db' },
];
const exported = { kind: 'export', lab: 'a', snapshot: null };
const inClone = (...commands) => commands.map((command) => ({ ...command, lab: 'b' }));

test.each([
  [
    'cloning a snapshot that is larger than the disk',
    [up, save, resize, { ...save, snapshot: 's2' }, restore, { ...clone, snapshot: 's2' }],
  ],
  ['restoring in a moved lab directory', [up, save, { kind: 'move', directory: 'home' }, restore]],
  [
    'restoring after a step was renamed and later edited',
    [up, save, rename, up, { ...rename, verb: 'edit' }, restore, up],
  ],
  ['giving a new step the name of a renamed step', [up, save, { kind: 'addStep', takesNameOf: 0 }, up, restore, up]],
  [
    'adopting a node whose resize a restore has undone',
    [up, save, resize, { ...resize, disk: '/' }, restore, adopt, up, resize],
  ],
  ['adopting a stopped clone that has never run', [up, stop, clone, ...inClone(adopt, up)]],
  ['adopting a clone that has only continued from memory', [up, clone, ...inClone(stop, adopt, up)]],
  [
    'importing a private checkout',
    [...withWork, exported, { kind: 'import', to: 'b', noStart: true }, ...inClone(up, stop, adopt, up)],
  ],
])('%s', async (_name, commands) => {
  const { problem, log } = await runSequence(rig, commands);
  expect(problem, log.join('\n')).toBeNull();
});
