import * as fc from 'fast-check';
import { beforeAll, expect, test } from 'vitest';
import type { LabState } from '../../../src/core/state/model.ts';
import { byTier } from '../../setup/tiers.ts';
import { createManifestModel, editedTexts, renderManifestModel } from './arbitrary-edits.ts';
import { copyOf, modelCli, type ModelCli } from '../../unit/cli/model-cli.ts';

/** Commands that must not delete nodes. A full recreate is destructive, but refuses to run if a node is missing. */
const lines = [
  'up',
  'up',
  'up node-1',
  'plan',
  'validate',
  'reload',
  'reload node-2',
  'resize --all',
  'resize node-1',
  'status',
  'start',
  'stop',
  'restart node-1',
] as const;

const first = createManifestModel(
  [
    { octet: 10, name: 'meta', vars: {} },
    {
      octet: 11,
      name: 'node-1',
      vars: { vm_disks: '[{ path: /data, size: 1GiB, persistent: true }, { path: /tmp-1 }]' },
    },
    { octet: 12, name: 'node-2', vars: { vm_disks: '[{ path: /data, size: 1GiB }]' } },
  ],
  'vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 2GiB',
);

const sequences = editedTexts(first).chain((texts) =>
  fc
    .array(fc.constantFrom(...lines), { minLength: texts.length, maxLength: texts.length })
    .map((chosen) => texts.map((text, index) => ({ text, line: chosen[index] ?? 'up' }))),
);

let start: ModelCli;

beforeAll(async () => {
  start = modelCli();
  start.manifests.set('paddock.yml', renderManifestModel(first) ?? '');
  expect((await start.run('up')).exit).toBe(0);
});

interface Standing {
  readonly lives: readonly string[];
  /** Disks and keys, excluding files that every start rewrites. */
  readonly files: readonly string[];
}

function survivors({ host, state: document }: ModelCli): Standing {
  const { nodes = {} }: Partial<LabState> = document() ?? {};
  const instances = Object.values(nodes).filter(({ phase }) => phase === 'committed');
  return {
    lives: instances.map(({ name, uuid }) => `${name} ${uuid}`).sort(),
    files: [...host.files.keys()].filter((file) => /\.qcow2$|\/keys\//u.test(file)).sort(),
  };
}

test('non-destructive commands delete nothing after any sequence of edits', async () => {
  const numRuns = byTier({ quick: 25, release: 300 });
  const exits = new Map<number, number>();
  await fc.assert(
    fc.asyncProperty(sequences, async (steps) => {
      const cli = await copyOf(start);
      for (const { text, line } of steps) {
        if (text === null) cli.manifests.delete('paddock.yml');
        else cli.manifests.set('paddock.yml', text);
        const before = survivors(cli);
        const { exit } = await cli.run(line);
        exits.set(exit, (exits.get(exit) ?? 0) + 1);
        const after = survivors(cli);
        expect(before.lives.filter((instance) => !after.lives.includes(instance))).toEqual([]);
        expect(before.files.filter((file) => !after.files.includes(file))).toEqual([]);
        expect(cli.host.effects.filter((effect) => /^(?:remove|erase) /u.test(effect))).toEqual([]);
      }
    }),
    { numRuns },
  );
  // The generated sequences must cover both successes and refusals.
  for (const exit of [0, 2, 4]) expect(exits.get(exit) ?? 0, `exit ${exit}`).toBeGreaterThan(numRuns / 10);
});

test('a node missing from the manifest blocks up and a full recreate before any VM stops', async () => {
  const numRuns = byTier({ quick: 10, release: 50 });
  const counted = { refused: 0 };
  await fc.assert(
    fc.asyncProperty(editedTexts(first), async (texts) => {
      const cli = await copyOf(start);
      for (const text of texts) {
        if (text === null) cli.manifests.delete('paddock.yml');
        else cli.manifests.set('paddock.yml', text);
        const plan = await cli.run('plan');
        const nodes = (plan.answer.nodes ?? []) as readonly { readonly outcome?: string }[];
        const isBroken = plan.exit !== 0;
        if (!isBroken && !nodes.some(({ outcome }) => outcome === 'missing')) continue;
        counted.refused += 1;
        for (const line of ['up', 'recreate --yes']) {
          const refused = await cli.run(line);
          expect([2, 4]).toContain(refused.exit);
          if (!isBroken && refused.exit === 4) {
            expect(refused.answer.failures?.map(({ reason }) => reason)).toContain('nodes_removed');
          }
        }
        expect(cli.host.effects).toEqual([]);
        expect(cli.host.vms.size).toBe(3);
      }
    }),
    { numRuns },
  );
  expect(counted.refused).toBeGreaterThan(0.8 * numRuns);
});
