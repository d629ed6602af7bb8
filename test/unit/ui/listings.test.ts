import { diskListText } from '../../../src/operations/disk/view.ts';
import { expect, test } from 'vitest';

test('disk list labels the disk of a destroyed node as retained', () => {
  const disk = {
    node: 'db',
    path: '/data',
    state: 'kept',
    sizeBytes: 2 ** 30,
    hostBytes: null,
    lastWritten: null,
    snapshots: [],
    restoring: null,
    problem: null,
  };
  expect(diskListText({ note: null, disks: [disk] }, {})).toMatch(/^db +\/data +retained +1GiB/m);
});
