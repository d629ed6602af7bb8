import { expect, test } from 'vitest';
import { adoptionConflicts } from '../../../../src/core/recovery/adopt.ts';
import { emptyState } from '../../../../src/core/state/model.ts';
import { modelDocument, testUuid } from '../../../fakes/model-document.ts';

function found(facts) {
  const { name, address = '10.10.10.20', port = 2200, disk = 1, hasRun = true, hasRoot = true, folder } = facts;
  const file = {
    name,
    deploymentId: testUuid(9),
    createdAt: '2026-01-02T03:04:05.000Z',
    spec: { address },
    sshPort: port,
    disks: { data: testUuid(disk) },
  };
  const present = { kinds: new Set(hasRoot ? ['root_disk'] : []), disks: new Set() };
  return { file, folder: folder ?? `nodes/${name}`, hasRun, vm: null, present };
}

const other = { name: 'b', address: '10.10.10.21', port: 2201, disk: 2 };
const made = 'created 2026-01-02T03:04:05.000Z';
const root = 'root disk present';

test.each([
  ['nothing', other, []],
  ['an address', { ...other, address: '10.10.10.20' }, ['address 10.10.10.20']],
  ['an ssh port', { ...other, port: 2200 }, ['ssh port 2200']],
  ['a disk', { ...other, disk: 1 }, [`disk ${testUuid(1)}`]],
])('two discovered nodes that share %s', (_, second, shared) => {
  const problems = adoptionConflicts(emptyState('1'), [found({ name: 'a' }), found(second)], new Set());
  expect(problems).toEqual(
    shared.map(
      (each) => `two nodes have the ${each} (nodes/a: ${made}, has run, ${root}; nodes/b: ${made}, has run, ${root})`,
    ),
  );
});

test('for two nodes with one name, reports which never ran and which has a root disk', () => {
  const replacement = found({ ...other, name: 'a', folder: 'nodes/a-2', hasRun: false });
  expect(adoptionConflicts(emptyState('1'), [found({ name: 'a', hasRoot: false }), replacement], new Set())).toEqual([
    `two nodes have the name a (nodes/a: ${made}, has run, root disk missing; nodes/a-2: ${made}, has never run, ${root})`,
  ]);
});

test('a discovered node conflicts with a recorded node unless the recorded directory is missing', () => {
  const base = modelDocument();
  const meta = base.nodes['meta'];
  const late = found({ ...other, address: meta.spec.address });
  const own = { ...late, file: { ...late.file, deploymentId: base.lab.id } };
  const conflicts = (folders) => adoptionConflicts(base, [own], new Set(folders));
  expect(conflicts([meta.folder])).toEqual([
    expect.stringContaining(`two nodes have the address ${meta.spec.address}`),
  ]);
  expect(conflicts([])).toEqual([]);
});
