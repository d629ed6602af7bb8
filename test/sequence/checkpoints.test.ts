// Builds one lab through the cache and another without it, after random changes to the steps.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import * as checkpoints from '../../src/core/copy/checkpoints.ts';
import { isRelease, seed } from '../setup/sampling.ts';
import { checkNothingRemains } from './invariants.ts';
import { blockBytes, createNode, initialModel, nodeDefinitions, renderManifest } from './model.ts';
import { openRig } from './run-sequence.ts';
import { CommandFailed, World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);

const verbs = ['edit', 'insert', 'remove', 'swap', 'fail', 'wrap', 'wrap'];
const change = fc.record({ verb: fc.constantFrom(...verbs), at: fc.nat(), block: fc.nat(2) });
const nodes = Object.keys(nodeDefinitions);

/** Several steps write the same block, so the disks show their order. Returns the name of a step that is to fail. */
function applyChange(steps, { verb, at, block }, byte: number): string | null {
  const index = at % steps.length;
  const offset = 2 ** 23 + block * blockBytes;
  if (verb === 'insert' || steps.length < 3) steps.splice(index + 1, 0, { name: `step-${byte}`, offset, byte });
  else if (verb === 'wrap') for (const step of steps.slice(index, index + 2)) step.isInBlock = !step.isInBlock;
  else if (verb === 'remove') steps.splice(index, 1);
  else if (verb === 'swap') steps.push(...steps.splice(index, 1));
  else steps[index].byte = byte;
  return verb === 'fail' && steps[index]?.byte === byte ? steps[index].name : null;
}

/** Returns the report, or null if a step failed, and the steps that ran. */
async function build(world: World, lab: string, line: string, failing: string | null) {
  world.host.steps.runs.length = 0;
  if (failing !== null) world.host.steps.ends.set(`web ${failing}`, [{ kind: 'exit', status: 1 }]);
  const report = await world.paddock(lab, line).catch((error: unknown) => {
    if (error instanceof CommandFailed && error.reason === 'step_failed') return null;
    throw error;
  });
  const allRuns = [...world.host.steps.runs];
  return { report, allRuns, runs: allRuns.flatMap((run) => /^(.*) on db$/u.exec(run)?.[1] ?? []) };
}

function expectedDisks(model, ran: readonly string[]) {
  const lab = structuredClone(model.labs.a);
  for (const [node, { disks }] of Object.entries(lab.nodes))
    for (const { offset, byte } of model.steps.filter(({ name }) => ran.includes(`${name} on ${node}`)))
      for (const disk of Object.values(disks)) disk.blocks[offset] = byte;
  return nodes.flatMap((node) =>
    Object.entries(lab.nodes[node].disks).map(([disk, contents]) => ({ node, disk, contents })),
  );
}

test.each(isRelease ? ['10G', '2M', '6M'] : ['10G'])(
  'with a budget of %s, a lab from checkpoints equals a fresh one',
  async (budget) => {
    const world = new World(rig);
    onTestFinished(() => world.remove());
    world.variables.PADDOCK_CHECKPOINT_BUDGET = budget;
    const draws = fc.sample(fc.constantFrom(true, true, false), { seed, numRuns: 1000 });
    const spy = vi.spyOn(checkpoints, 'isCheckpointWorthwhile').mockImplementation(() => draws.pop());
    onTestFinished(() => spy.mockRestore());
    await world.paddock(null, `image import ${rig.baseImage} --name base --boot bios`);
    const model = initialModel();
    model.steps.push(...[252, 253].map((byte) => ({ name: `step-${byte}`, offset: 2 ** 23, byte, isInBlock: true })));
    for (const node of nodes) createNode(model, model.labs.a, node, 'base');
    const rounds = isRelease ? 12 : 6;
    let [savedRuns, isKept] = [0, false];
    for (const [index, each] of fc.sample(change, { seed, numRuns: rounds }).entries()) {
      const failing = applyChange(model.steps, each, index + 1);
      writeFileSync(join(world.paths.project, 'paddock.yml'), renderManifest(model, model.labs.a));
      const label = `${JSON.stringify(each)} gave ${JSON.stringify(model.steps)}`;
      // Lab b is empty, so its plan also predicts the rebuild of lab a.
      const plan = (await world.paddock('b', 'plan --cache')).cache;
      const cached = await build(
        world,
        'a',
        isKept ? 'recreate --cache --delete-persistent --yes' : 'up --cache',
        failing,
      );
      isKept = index % 3 !== 2 && index < rounds - 1;
      const fresh = await build(world, 'b', 'up', failing);
      const skipped = plan.steps.filter((step) => step.cached).map(({ name }) => name);
      expect([...skipped, ...cached.runs], label).toEqual(fresh.runs);
      const serial = model.steps.filter(({ name, isInBlock }) => isInBlock && !skipped.includes(name));
      const serialRuns = ({ allRuns }) =>
        allRuns.filter((run) => serial.some(({ name }) => run.startsWith(`${name} `)));
      expect(serialRuns(cached), label).toEqual(serialRuns(fresh));
      expect(cached.report?.provisioning.steps.length, label).toBe(fresh.report?.provisioning.steps.length);
      for (const lab of ['a', 'b']) {
        for (const { contents, ...disk } of expectedDisks(model, fresh.allRuns))
          await world.expectDisk(
            `${label}: ${disk.disk} of ${disk.node}.${lab}`,
            world.diskFile({ lab, ...disk }),
            contents,
          );
        if (lab === 'b' || !isKept) await world.paddock(lab, 'purge --yes');
      }
      savedRuns += skipped.length;
    }
    expect(savedRuns).toBeGreaterThan(0);
    await world.paddock(null, 'image prune --templates');
    await world.paddock(null, 'image rm local-base');
    checkNothingRemains(world);
  },
  900_000,
);
