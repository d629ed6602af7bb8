import { expect, test } from 'vitest';
import { locateProcess } from '../../../../src/core/recovery/evidence.ts';

const self = {
  machineId: 'm1',
  bootId: 'b1',
  pidNamespace: 'pid:[1]',
  pid: 1,
  startTime: '10',
  executable: '/usr/bin/x',
  argvSha256: null,
};

test.each([
  ['the same place', {}, {}, 'here'],
  ['another machine', { machineId: 'm2' }, {}, 'other_machine'],
  ['another machine, another boot', { machineId: 'm2', bootId: 'b2' }, {}, 'other_machine'],
  ['another boot', { bootId: 'b2' }, {}, 'other_boot'],
  ['another boot decides whatever the namespace was', { bootId: 'b2', pidNamespace: null }, {}, 'other_boot'],
  ['another pid namespace', { pidNamespace: 'pid:[2]' }, {}, 'other_namespace'],
  ['the same boot needs no name of its machine', { machineId: null }, { machineId: null }, 'here'],
  [
    'another boot of a machine that is not known',
    { machineId: null, bootId: 'b2' },
    { machineId: null },
    'missing_facts',
  ],
  ['a boot that is not known is no match', { bootId: null }, { bootId: null }, 'missing_facts'],
  ['a namespace that is not known is no match', { pidNamespace: null }, { pidNamespace: null }, 'missing_facts'],
  ['a pid without a start time identifies no process', { startTime: null }, {}, 'missing_facts'],
])('%s', (...row) => {
  const [, recorded, here, place] = row;
  expect(locateProcess({ ...self, ...recorded }, { ...self, ...here })).toBe(place);
});
