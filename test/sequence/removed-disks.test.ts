// Fixed sequences in which `reload` detaches a disk that the node was created with.
import { afterAll, expect, test } from 'vitest';
import { releaseTest } from '../setup/tiers.ts';
import { openRig, runSequence } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

const defaults = { node: 'db', disk: '/data', snapshot: null, diskOnly: false, growsAll: false, noStart: false };
const on = (lab: string, kind: string, more = {}) => ({ kind, lab, ...defaults, ...more });
const up = (lab: string) => ({ kind: 'up', lab, image: 'base', nodes: 1, cache: true });
const write = on('a', 'write', { at: 'end', zeros: false });
const detach = [up('a'), write, on('a', 'save', { snapshot: 's1' }), write, on('a', 'removeDisk')];

async function expectValid(commands) {
  const { problem, log, executed } = await runSequence(rig, commands);
  expect(problem, log.join('\n')).toBeNull();
  expect(executed).toEqual(commands);
}

test('a node from a template reattaches its disk, and gets an empty disk after a deletion', () => {
  const kinds = ['removeDisk', 'addDisks', 'removeDisk', 'deleteDisk', 'addDisks'];
  return expectValid([up('a'), up('b'), ...kinds.map((kind) => on('b', kind))]);
});

releaseTest('snapshots from both sides are cloned and restored', () =>
  expectValid([
    ...detach,
    on('a', 'save', { snapshot: 's2' }),
    on('a', 'clone', { to: 'b', snapshot: 's1' }),
    on('a', 'restore', { snapshot: 's1' }),
    on('a', 'clone', { to: 'c', snapshot: 's2' }),
    on('a', 'restore', { snapshot: 's2' }),
    on('a', 'addDisks'),
  ]),
);

releaseTest('an archive has a detached disk only if its snapshot does', () =>
  expectValid([
    ...detach,
    on('a', 'export'),
    on('b', 'import', { to: 'b' }),
    on('a', 'export', { snapshot: 's1' }),
    on('c', 'import', { to: 'c' }),
  ]),
);

releaseTest('the detached disk of a clone outlives the state and the instance', () =>
  expectValid([
    up('a'),
    write,
    on('a', 'clone', { to: 'b' }),
    on('b', 'removeDisk'),
    on('b', 'adopt'),
    on('b', 'recreate', { image: 'base' }),
  ]),
);
