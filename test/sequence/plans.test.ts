// Follows the plan after random edits of the manifest, with nodes that run, are stopped or are suspended.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { seed } from '../setup/sampling.ts';
import { byTier, sampleRows } from '../setup/tiers.ts';
import { applyEdit, editNames, impossibleEdits, initialManifest, inventoryOf, type Pick } from './edits.ts';
import { followPlan, lab } from './follow-plan.ts';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);

const rounds = 10;
const seeds = Array.from({ length: byTier({ quick: 0, release: 2 }) }, (_, index) => seed + index);

async function createLab() {
  const world = new World(rig);
  onTestFinished(() => world.remove());
  onTestFailed(({ task }) => {
    task.result.errors[0].message += `\n${world.log.join('\n')}`;
  });
  mkdirSync(join(world.paths.project, 'shared'));
  writeFileSync(join(world.paths.project, 'user-data.yml'), '#cloud-config\nruncmd: [date]\n');
  for (const name of ['base', 'other'])
    await world.paddock(null, `image import ${rig.baseImage} --name ${name} --boot bios`);
  const marks = new Map();
  const follow = (manifest) => followPlan(world, inventoryOf(manifest), marks);
  expect(await follow(initialManifest())).toBe(true);
  world.log.length = 0;
  return { world, follow };
}

test.each(seeds)('the commands of every plan keep its promises with PADDOCK_TEST_SEED=%i', async (sequenceSeed) => {
  const draws = fc.sample(fc.noBias(fc.nat()), { seed: sequenceSeed, numRuns: 1000 });
  const pick: Pick = (values) => values[draws.pop() % values.length];
  const { world, follow } = await createLab();
  let applied = initialManifest();
  for (let round = 1; round <= rounds; round += 1) {
    world.log.length = 0;
    for (const { nodename, vm_shares } of applied.nodes) {
      const command = pick([null, null, null, 'stop', vm_shares === undefined ? 'suspend' : 'stop']);
      if (command !== null) await world.paddock(lab, `${command} ${nodename}`);
    }
    const edited = structuredClone(applied);
    for (let count = pick([1, 2, 3, 5]); count > 0; count -= 1)
      world.log.push(`# round ${round}: ${applyEdit(edited, pick(editNames), pick)}`);
    if (await follow(edited)) applied = edited;
    else expect(await follow(applied), 'the plan is blocked although the edits were undone').toBe(true);
  }
});

// Without these cases, a plan could pass by declaring itself blocked.
test.each(sampleRows(40, [...new Set(editNames)]))('the edit %s is blocked only if it has to be', async (name) => {
  const { follow } = await createLab();
  const edited = initialManifest();
  edited.nodes.reverse();
  applyEdit(edited, name, (values) => values[0]);
  expect(await follow(edited)).toBe(![...impossibleEdits, 'rename'].includes(name));
});

const needs = {
  up: {},
  resize: { vm_cpu: 2 },
  reload: { vm_interface: 'eth1' },
  recreate: { vm_image: 'local-other' },
};
const transfers = [...Object.keys(needs), 'destroy'].flatMap((from) => Object.keys(needs).map((to) => [from, to]));

test.each(sampleRows(20, transfers.toReversed()))(
  'an alias and the control role move from a node that needs %s to a node that needs %s',
  async (from, to) => {
    const { follow } = await createLab();
    const edited = initialManifest();
    const [holder, successor] = edited.nodes;
    holder.vm_alias = ['primary.lab'];
    expect(await follow(edited)).toBe(true);
    Object.assign(successor, needs[to], { vm_alias: holder.vm_alias });
    Object.assign(holder, needs[from], { vm_alias: undefined });
    if (from === 'destroy') edited.nodes.shift();
    expect(await follow({ ...edited, control: successor.nodename })).toBe(true);
  },
);

test.each(sampleRows(20, transfers))(
  'a server address moves from a node that needs %s to a node that needs %s',
  async (from, to) => {
    const { follow } = await createLab();
    const edited = initialManifest();
    const [holder, successor] = edited.nodes;
    [holder.vm_server_addresses, successor.vm_server_addresses] = ['203.0.113.1', '203.0.113.2'];
    expect(await follow(edited)).toBe(true);
    Object.assign(successor, needs[to], { vm_server_addresses: '203.0.113.1' });
    Object.assign(holder, needs[from], { vm_server_addresses: '203.0.113.3' });
    if (from === 'destroy') edited.nodes.shift();
    expect(await follow(edited)).toBe(true);
  },
);
