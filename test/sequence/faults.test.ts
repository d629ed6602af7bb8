// Each kind of fault meets the commands that must keep it, end it or refuse. The random sample need not contain them.
import { afterAll, expect, test } from 'vitest';
import { sampleRows } from '../setup/tiers.ts';
import { openRig, runSequence } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

const on = (node, kind, rest = {}) => ({ kind, lab: 'a', node, ...rest });
const up = on(null, 'up', { image: 'base', nodes: 2, cache: false });
const snapshot = (kind, name) => on(null, kind, { snapshot: name, diskOnly: false });
const faults = [
  on('web', 'cut', { oneWay: false }),
  on('db', 'pause'),
  on('db', 'cut', { oneWay: true }),
  on('db', 'partition', { linkDown: true }),
  on('db', 'diskFault', { disk: '/', fault: 'disk_stall' }),
  on('db', 'diskFault', { disk: '/data', fault: 'disk_errors' }),
  on('db', 'diskFault', { disk: 'osd', fault: 'disk_iops' }),
];

test.each(sampleRows(faults.length, faults))('%j', async (fault) => {
  const { problem, log } = await runSequence(rig, [
    up,
    snapshot('save', 's1'),
    fault,
    up,
    snapshot('save', 's2'),
    { ...snapshot('clone', 's1'), to: 'b' },
    // The model cannot predict the guard's verdict on this restore.
    { ...snapshot('restore', 's1'), discardWork: true },
    fault,
    on('web', 'recreate', { image: 'base' }),
    on('db', 'recreate', { image: 'base' }),
    fault,
    on('db', 'power', { verb: 'stop' }),
    up,
    fault,
    on('db', 'powerCut'),
    up,
    fault,
    on(null, 'adopt'),
    up,
    fault,
    on('web', 'partition', { linkDown: false }),
    on('db', 'destroy'),
    up,
  ]);
  expect(problem, log.join('\n')).toBeNull();
});
