import * as fc from 'fast-check';
import { beforeAll, expect, test } from 'vitest';
import type { DiskSpec } from '../../../src/core/spec/spec.ts';
import { labPaths } from '../../../src/core/state/paths.ts';
import { copyOf, modelCli, type ModelCli } from '../../unit/cli/model-cli.ts';
import { isRelease } from '../../setup/sampling.ts';
import { modelLabHome } from '../../fakes/model-paths.ts';

const shapes = [
  '',
  '{ path: /data, size: 1GiB }',
  '{ path: /data, size: 1GiB, persistent: true }',
  '{ path: /data, size: 2GiB, persistent: true }',
  '{ path: /data, size: 2GiB, fs: xfs, persistent: true }',
  '{ path: /data, size: 2GiB, fs: xfs }',
  '{ path: /data, size: 1GiB, persistent: true }, { path: /log, size: 1GiB, persistent: true }',
  '{ path: /log, size: 1GiB }',
] as const;

/** The commands that create, replace or destroy a node, without flags that delete persistent disks. */
const lines = ['up', 'recreate n1 --yes', 'recreate --yes', 'recreate n1 --yes', 'destroy n1 --yes', 'up'] as const;

const steps = fc.array(
  fc.record({ disks: fc.option(fc.constantFrom(...shapes), { nil: null }), line: fc.constantFrom(...lines) }),
  { minLength: 2, maxLength: 10 },
);

const manifest = (disks: string): string => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.11: { nodename: n1, vm_disks: [${disks}] }
`;

let start: ModelCli;

beforeAll(async () => {
  start = modelCli();
  start.manifests.set('paddock.yml', manifest(shapes[2]));
  expect((await start.run('up')).exit).toBe(0);
});

interface Attached {
  readonly spec: DiskSpec;
  readonly file: string;
}

/** The persistent disks of the current instance. */
function attached({ state: document }: ModelCli): readonly Attached[] {
  const own = document()?.nodes['n1'];
  if (own === undefined || own.phase === 'destroyed') return [];
  return own.disks.flatMap(({ disk, diskUuid }) => {
    const spec = own.spec.disks.find(({ id, persistent }) => id === disk && persistent);
    return spec === undefined ? [] : [{ spec, file: labPaths.dataDisk(diskUuid) }];
  });
}

test('after any edits, default commands never delete a persistent disk or swap a compatible disk', async () => {
  const numRuns = isRelease ? 80 : 20;
  const counted = { done: 0, carried: 0, swapped: 0 };
  await fc.assert(
    fc.asyncProperty(steps, async (chosen) => {
      const cli = await copyOf(start);
      const ever = new Set(attached(cli).map(({ file }) => file));
      for (const { disks, line } of chosen) {
        // Null leaves the manifest unchanged, which covers running a command twice in a row.
        if (disks !== null) cli.manifests.set('paddock.yml', manifest(disks));
        const before = attached(cli);
        const { exit } = await cli.run(line);
        expect([0, 4]).toContain(exit);
        if (exit === 0) counted.done += 1;
        const after = attached(cli);
        for (const { file } of after) ever.add(file);
        const gone = [...ever].filter((file) => !cli.host.files.has(`${modelLabHome}/${file}`));
        expect(gone, line).toEqual([]);
        for (const { spec, file } of before) {
          const now = after.find((each) => each.spec.id === spec.id);
          if (now === undefined || now.spec.fs !== spec.fs || now.spec.sizeBytes < spec.sizeBytes) continue;
          expect(now.file, line).toBe(file);
          counted.carried += 1;
        }
        counted.swapped += after.filter(({ file }) => !before.some((each) => each.file === file)).length;
      }
    }),
    { numRuns },
  );
  // The generated sequences must cover every outcome.
  for (const count of Object.values(counted)) expect(count).toBeGreaterThan(numRuns / 4);
});
