// Fixed sequences in which `reload` adds disks. The random sample need not contain them.
import { afterAll, expect, test } from 'vitest';
import { releaseTest } from '../setup/tiers.ts';
import { openRig, runSequence } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

const db = { lab: 'a', node: 'db' };
const up = { kind: 'up', lab: 'a', image: 'base', nodes: 1, cache: false };
const add = { kind: 'addDisks', ...db, disk: null, growsAll: true };
const writes = ['wal', '/added'].map((disk) => ({ kind: 'write', ...db, disk, at: 'end', zeros: false }));
const save = (snapshot: string) => ({ kind: 'save', ...db, snapshot, diskOnly: false });
const restore = (snapshot: string) => ({ ...save(snapshot), kind: 'restore' });
const clone = (snapshot: string, to: string) => ({ kind: 'clone', lab: 'a', to, snapshot, diskOnly: false });
const detach = [up, save('s1'), add, ...writes, save('s2'), restore('s1')];

async function expectValid(commands) {
  const { problem, log, executed } = await runSequence(rig, commands);
  expect(problem, log.join('\n')).toBeNull();
  expect(executed).toEqual(commands);
}

test('snapshots from before and after an addition are restored and cloned', () =>
  expectValid([...detach, clone('s2', 'b'), restore('s2'), clone('s1', 'c')]));

releaseTest('the name of a snapshot that was deleted from detached disks is free', () =>
  expectValid([...detach, { kind: 'deleteSnapshot', lab: 'a', snapshot: 's2' }, add, save('s2')]),
);

releaseTest('a new disk does not stand in for the deleted disk of a snapshot', () =>
  expectValid([
    ...detach,
    { kind: 'deleteDisk', ...db, disk: 'wal' },
    add,
    restore('s2'),
    clone('s2', 'b'),
    restore('s1'),
  ]),
);

releaseTest('an adoption finds attached and detached disks', () =>
  expectValid([...detach, { kind: 'adopt', lab: 'a' }, add, { kind: 'adopt', lab: 'a' }, up]),
);

releaseTest('a new instance gets only the persistent one of the detached disks', () =>
  expectValid([...detach, { kind: 'recreate', ...db, image: 'base' }, add]),
);

releaseTest('a node from a template and its clone get disks', () => {
  const cached = { ...up, cache: true };
  return expectValid([cached, { ...cached, lab: 'b' }, { ...add, lab: 'b' }, { ...clone(null, 'c'), lab: 'b' }]);
});

releaseTest('a rebuild that gives up persistent disks also deletes the detached ones', () =>
  expectValid([...detach, { kind: 'rebuild', ...db, deletePersistent: true }, add]),
);
