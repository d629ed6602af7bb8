// Follows the advice of every refusal and failure that random edits, accidents and commands cause.
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { seed } from '../setup/sampling.ts';
import { byTier, firstRows } from '../setup/tiers.ts';
import { applyEdit, editNames, initialManifest, inventoryOf, type Pick } from './edits.ts';
import { followAdvice } from './follow-advice.ts';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const { PADDOCK_TEST_MINUTES: minutes, PADDOCK_TEST_SEED: chosenSeed } = process.env;
if (minutes !== undefined && !(Number(minutes) > 0)) throw new Error('PADDOCK_TEST_MINUTES must be a positive number');
const sampleSize = byTier({ quick: 1, release: 3 });
const minuteMs = 60_000;
const movesPerSequence = 20;

const rig = await openRig();
afterAll(rig.close);
const reasons = new Set<string>();

/** A sequence draws from `common` and from a few themes. A move is an edit, an accident or a command line. */
const common = ['up', 'up', 'up NODE', 'plan', 'start', 'stop NODE', 'suspend NODE', 'reload NODE', 'edit ANY'];
const themes = [
  ['renameProject', 'renameProject', 'edit shares', 'suspend', 'resume', 'restart NODE', 'reload --shares'],
  ['snapshot save SNAPSHOT', 'snapshot restore SNAPSHOT', 'snapshot restore s1 NODE', 'snapshot delete s2'],
  ['edit persistence', 'edit persistence', 'edit mountOptions', 'edit growDisk', 'edit removeDisk', 'edit addDisk'],
  ['fault pause NODE', 'fault disk NODE /data --errors', 'fault disk NODE / --iops 20', 'crashVm', 'stop'],
  ['up --image local-other', 'recreate NODE --image local-other', 'recreate --image local-other', 'edit image'],
  ['edit ANY', 'edit ANY', 'edit ANY', 'edit ANY', 'edit cpus', 'resize --all'],
  ['recreate NODE', 'destroy NODE', 'failStep', 'provision', 'disk restore NODE /data s1'],
];

const accidents = {
  renameProject: ({ world }) => world.move('project'),
  crashVm: ({ world: { host }, pick }) => host.vms.delete(pick([...host.vms.keys()])),
  failStep({ world, manifest, pick }) {
    applyEdit(manifest, 'addStep', pick);
    const run = `${pick(manifest.nodes).nodename} ${manifest.vars.vm_provision.at(-1).name}`;
    world.host.steps.ends.set(run, [{ kind: 'exit', status: 1 }]);
  },
};

async function createLab(world: World, nodeCount: number) {
  mkdirSync(join(world.paths.project, 'shared'));
  writeFileSync(join(world.paths.project, 'user-data.yml'), '#cloud-config\nruncmd: [date]\n');
  for (const name of ['base', 'other'])
    await world.paddock(null, `image import ${rig.baseImage} --name ${name} --boot bios`);
  world.log.length = 0;
  const manifest = initialManifest();
  manifest.nodes.length = nodeCount;
  manifest.nodes[0].vm_shares = [{ host: './shared', guest: '/src', readonly: true, transport: '9p' }];
  world.writeManifest(inventoryOf(manifest));
  await world.paddock(null, 'up');
  await world.paddock(null, 'snapshot save s1');
  return manifest;
}

async function runMoves(world: World, sequenceSeed: number): Promise<void> {
  const draws = fc.sample(fc.noBias(fc.nat()), { seed: sequenceSeed, numRuns: 2000 });
  const pick: Pick = (values) => values[draws.pop() % values.length];
  const moves = [...common, ...pick(themes), ...pick(themes), ...pick(themes)];
  let manifest = await createLab(world, pick([1, 2]));
  let applied = structuredClone(manifest);
  for (let count = 0; count < movesPerSequence; count += 1) {
    const values = { NODE: manifest.nodes.map(({ nodename }) => nodename), SNAPSHOT: ['s1', 's2'], ANY: editNames };
    const move = pick(moves).replaceAll(/NODE|SNAPSHOT|ANY/gu, (name) => pick(values[name]));
    world.log.push(`# ${move.startsWith('edit ') ? `edit ${applyEdit(manifest, move.slice(5), pick)}` : move}`);
    accidents[move]?.({ world, manifest, pick });
    if (move.startsWith('edit ') || move in accidents) continue;
    world.writeManifest(inventoryOf(manifest));
    const isReached = await followAdvice({ world, pick, reasons }, move);
    if (move !== 'up') continue;
    if (isReached) {
      assert.equal(world.host.vms.size, manifest.nodes.length, 'the advice for up has not started every node');
      applied = structuredClone(manifest);
    } else {
      world.log.push('# undo the edits');
      manifest = structuredClone(applied);
    }
  }
}

test('advice leads to the request or to a manual edit', {
  timeout: (Number(minutes ?? 0) + 15) * minuteMs,
}, async () => {
  const firstSeed = minutes === undefined || chosenSeed !== undefined ? seed : randomInt(2 ** 30);
  const deadlineMs = Date.now() + Number(minutes) * minuteMs;
  const problems = new Set();
  let count = 0;
  for (; minutes === undefined ? count < sampleSize : Date.now() < deadlineMs; count += 1) {
    const world = new World(rig);
    try {
      await runMoves(world, firstSeed + count);
    } catch ({ message }) {
      const log = problems.has(message) ? [] : world.log;
      process.stdout.write(`${[...log, `PADDOCK_TEST_SEED=${firstSeed + count}: ${message}`].join('\n')}\n\n`);
      problems.add(message);
    } finally {
      world.remove();
    }
  }
  process.stdout.write(`${count} sequences from seed ${firstSeed} met: ${[...reasons].sort().join(', ')}\n`);
  expect([...problems]).toEqual([]);
});

test.each(firstRows(2, ['up', 'snapshot restore s1', 'resume', 'reload --shares']))(
  'the advice for %s starts a suspended node after its project was renamed',
  async (request) => {
    const world = new World(rig);
    onTestFinished(() => world.remove());
    await createLab(world, 1);
    await world.paddock(null, 'suspend');
    const { uuid } = (await world.readState('project')).nodes.db;
    world.move('project');
    const isReached = await followAdvice({ world, pick: ([first]) => first, reasons }, request).catch(String);
    expect(isReached, world.log.join('\n')).toBe(true);
    expect(world.host.vms.get(uuid).config.shares).toMatchObject([{ source: join(world.paths.project, 'shared') }]);
  },
);

test('a command for the new name of a node leads to the edit that keeps the node', async () => {
  const world = new World(rig);
  onTestFinished(() => world.remove());
  const manifest = await createLab(world, 1);
  manifest.nodes[0].nodename = 'app';
  world.writeManifest(inventoryOf(manifest));
  expect(await followAdvice({ world, pick: ([first]) => first, reasons }, 'recreate app')).toBe(false);
  expect(world.log.at(-1)).toBe('paddock plan');
});
