import { expect, test } from 'vitest';
import { authorizeRetainedDisk } from '../../../../src/core/plan/authorize-disk.ts';
import { whenDeletable } from '../../../../src/core/plan/disks.ts';

const kept = (diskUuid, path, retainedAt, node = 'meta') => ({ diskUuid, node, disk: path.slice(1), path, retainedAt });

const last = kept('b', '/data', '2026-01-02T00:00:00.000Z');
const retained = [
  last,
  kept('a', '/data', '2026-01-01T00:00:00.000Z'),
  kept('c', '/log', '2026-01-01T00:00:00.000Z'),
  kept('d', '/data', '2026-01-03T00:00:00.000Z', 'other'),
];
const state = { nodes: {}, retained };

test.each([
  ['b', '/data', 'now'],
  ['a', '/data', 'after_later_ones'],
  ['c', '/log', 'now'],
  ['of-the-node', '/data', 'after_its_node'],
])('disk %s at %s is deleted: %s', (diskUuid, path, expected) => {
  expect(whenDeletable(state, kept(diskUuid, path, ''))).toBe(expected);
});

test.each([
  ['meta', '/none', { reason: 'unknown_disk', node: 'meta', path: '/none', known: ['/data', '/log'] }],
  ['mete', '/data', { reason: 'unknown_node', name: 'mete' }],
  ['constructor', '/data', { reason: 'unknown_node', name: 'constructor' }],
])('for %s %s there is nothing to delete', (node, path, expected) => {
  expect(authorizeRetainedDisk(state, { node, path })).toMatchObject({ ok: false, failures: [expected] });
});
