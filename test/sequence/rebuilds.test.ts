// A fixed sequence with each form of `recreate --cache`. The random sample need not reach a template.
import { afterAll, expect, test } from 'vitest';
import { openRig, runSequence } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

const writes = ['db', 'web'].flatMap((node) =>
  ['/', '/data', 'osd'].map((disk) => ({ kind: 'write', lab: 'a', node, disk, at: 'end', zeros: false })),
);
const rebuild = (node: string | null, deletePersistent: boolean) => [
  ...writes,
  { kind: 'rebuild', lab: 'a', node, deletePersistent },
];

test('a rebuild equals a fresh build, and touches neither other nodes nor kept disks', async () => {
  const commands = [
    { kind: 'up', lab: 'a', image: 'base', nodes: 2, cache: true },
    ...rebuild('web', true),
    ...rebuild(null, false),
    ...rebuild(null, true),
    { kind: 'clone', lab: 'a', to: 'b', snapshot: null, diskOnly: false },
  ];
  const { problem, log, executed } = await runSequence(rig, commands);
  expect(problem, log.join('\n')).toBeNull();
  expect(executed).toEqual(commands);
  expect(log.filter((line) => line.startsWith('# cache'))).toEqual([
    '# cache prefix',
    '# cache skipped',
    '# cache hit',
  ]);
});
