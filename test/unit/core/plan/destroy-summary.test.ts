import { expect, test } from 'vitest';
import { authorizeState } from '../../../../src/core/plan/authorize-state.ts';
import { planDestruction } from '../../../../src/core/plan/destroy.ts';
import { destructionHash } from '../../../../src/core/plan/hash.ts';
import { destructionLines } from '../../../../src/core/plan/describe.ts';
import { converged, dataDisk, sha256, uuidOf, buildLab, buildNode, withRecord } from './model-lab.ts';

const disks = [dataDisk, { ...dataDisk, id: 'pg', path: '/pg', persistent: true }];
const node = buildNode('node-1', 11, { spec: { disks } });
const state = converged(buildLab([node]));
const peers = converged(buildLab([buildNode('meta', 10), node, buildNode('node-2', 12)]));
const retained = {
  diskUuid: uuidOf('kept'),
  node: buildNode('old', 20).spec.name,
  disk: 'pg',
  path: '/pg',
  fs: 'auto',
  virtualSizeBytes: 2 ** 30,
  file: `disks/${uuidOf('kept')}.qcow2`,
  retainedAt: '2026-01-01T00:00:00.000Z',
};

function destruction(command, from, asked = {}) {
  const plain = { scope: null, force: false, deletePersistent: false };
  const grants = authorizeState({ command, state: from, ...plain, ...asked });
  if (!grants.ok) throw new Error(JSON.stringify(grants.failures));
  return planDestruction(from, grants.value);
}

function lines(command, from, asked = {}) {
  const what = destruction(command, from, asked);
  const files = [...what.nodes.flatMap((ended) => ended.disks), ...what.retained].map(({ file }) => file);
  return destructionLines(what, Object.fromEntries(files.map((file) => [file, '2026-02-03T04:05:06.789Z'])));
}

const written = 'last written 2026-02-03 04:05 UTC';

test('lists deleted and retained resources with disk sizes and modification times', () => {
  expect(lines('destroy', state)).toEqual([
    'node node-1 (10.10.10.11)',
    `  deletes root disk, 64GiB, ${written}`,
    `  deletes disk /data, 128GiB, ${written}`,
    `  keeps   persistent disk /pg, 128GiB, ${written}`,
    'elsewhere in the lab',
    '  keeps   keys, history and the image cache',
  ]);
});

test('shows the actual size of a disk grown by an interrupted resize', () => {
  const rootDisk = { ...state.nodes['node-1'].rootDisk, outputs: { virtualSizeBytes: 96 * 2 ** 30 } };
  const grown = withRecord(state, 'node-1', { rootDisk });
  expect(lines('destroy', grown)).toContain(`  deletes root disk, 96GiB, ${written}`);
});

test('lists unselected nodes and previously retained disks as kept', () => {
  expect(lines('destroy', { ...peers, retained: [retained] }, { scope: ['node-1'] }).slice(-4)).toEqual([
    'elsewhere in the lab',
    '  keeps   nodes meta, node-2',
    `  keeps   retained persistent disk /pg of old, 1GiB, ${written}`,
    '  keeps   keys, history and the image cache',
  ]);
});

test('purge also lists persistent disks, retained disks and keys', () => {
  expect(lines('purge', { ...state, retained: [retained] })).toEqual([
    'node node-1 (10.10.10.11)',
    `  deletes root disk, 64GiB, ${written}`,
    `  deletes disk /data, 128GiB, ${written}`,
    `  deletes persistent disk /pg, 128GiB, ${written}`,
    'lab directory',
    `  deletes retained persistent disk /pg of old, 1GiB, ${written}`,
    '  deletes keys, history and state',
    '  keeps   the image cache',
  ]);
});

test('lists persistent disks to delete, including those of destroyed nodes', () => {
  const told = lines('destroy', { ...state, retained: [retained] }, { deletePersistent: true });
  expect(told.filter((line) => line.includes('/pg'))).toEqual([
    `  deletes persistent disk /pg, 128GiB, ${written}`,
    `  deletes retained persistent disk /pg of old, 1GiB, ${written}`,
  ]);
});

test('omits deleted resources and shows no time for a missing file', () => {
  const rootDisk = { ...state.nodes['node-1'].rootDisk, state: 'destroyed' };
  const half = withRecord(state, 'node-1', { phase: 'destroying', rootDisk });
  expect(destructionLines(destruction('destroy', half), {})).toEqual([
    'node node-1 (10.10.10.11)',
    '  deletes disk /data, 128GiB, not there',
    '  keeps   persistent disk /pg, 128GiB, not there',
    'elsewhere in the lab',
    '  keeps   keys, history and the image cache',
  ]);
});

const hash = (command, from, asked = {}) => destructionHash(destruction(command, from, asked), sha256);

test('the destruction hash covers only the deleted resources and their owners', () => {
  const one = { scope: ['node-1'] };
  const reviewed = hash('destroy', peers, one);
  expect(reviewed).toMatch(/^[0-9a-f]{64}$/u);
  expect(hash('destroy', withRecord(peers, 'meta', { uuid: uuidOf('other') }), one)).toBe(reviewed);
  const others = [
    hash('destroy', withRecord(peers, 'node-1', { uuid: uuidOf('other') }), one),
    hash('destroy', { ...peers, retained: [retained] }, one),
    hash('destroy', peers),
    hash('destroy', peers, { deletePersistent: true }),
    hash('purge', peers),
  ];
  expect(new Set([reviewed, ...others]).size).toBe(others.length + 1);
});
