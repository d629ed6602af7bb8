import { snapshotListText } from '../../../src/operations/snapshot/view.ts';
import { expect, test } from 'vitest';

test('snapshot list shows the time, size and nodes, and explains unusable snapshots', () => {
  const nodes = [
    { name: 'meta', running: true, memory: true },
    { name: 'db', running: false, memory: false },
  ];
  const snapshot = {
    name: 'base',
    createdAt: '2026-01-01T12:00:00.000Z',
    sizeBytes: 123_456_789,
    nodes,
    lostNodes: ['db'],
  };
  expect(
    snapshotListText({ snapshots: [snapshot], incomplete: ['next'] }, { file: null, home: null }),
  ).toMatchInlineSnapshot(`
    "SNAPSHOT  SAVED (UTC)       SIZE      NODES
    base      2026-01-01 12:00  117.7MiB  meta, db (disks only)
    warning: base: cannot restore nodes that were destroyed, recreated or lost a disk: db. To restore the others, run paddock snapshot restore base meta
    warning: next: its save or deletion has not finished. To free its space, run paddock snapshot delete next"
  `);
});
