// Runs one sequence on real files, and checks the invariants after each command.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Command, predict } from './commands.ts';
import { checkLabs, checkNothingRemains, checkSnapshots, checkStepRuns, observe } from './invariants.ts';
import { baseImage, initialModel, renderManifest } from './model.ts';
import { startQemuIo } from './qemu-io.ts';
import { installStandIns } from './stand-ins.ts';
import { CommandFailed, type Rig, World } from './world.ts';

/** `executed` ends with the command that failed. `problem` is null if every invariant held. */
export async function runSequence(rig: Rig, commands: readonly Command[]) {
  const world = new World(rig);
  const checked = new Set();
  const executed = [];
  let model = initialModel();
  await world.paddock(null, `image import ${rig.baseImage} --name base --boot bios`);
  world.log.pop();
  try {
    for (const command of commands) {
      const prediction = predict(model, command);
      assert(prediction !== null, `${JSON.stringify(command)} does not apply`);
      executed.push(command);
      await execute(world, command, prediction);
      model = prediction.after;
      checkStepRuns(world, model);
      await checkLabs(world, model, checked);
    }
    for (const [name, lab] of Object.entries(model.labs)) await checkSnapshots(world, name, lab);
    for (const [name, { nodes }] of Object.entries(model.labs))
      if (Object.values(nodes).some(({ checkout }) => checkout)) await world.paddock(name, 'unprotect');
    for (const lab of world.createdLabs()) await world.paddock(lab, 'purge --yes');
    await world.paddock(null, 'image prune --all');
    // A prune keeps local images, because they cannot be downloaded again.
    await world.paddock(null, `image rm local-${Object.keys(model.images).join(' local-')}`);
    checkNothingRemains(world);
    return { executed, log: world.log, problem: null };
  } catch (error) {
    return { executed, log: world.log, problem: error.message.replaceAll(`${world.root}/`, '') };
  } finally {
    world.remove();
  }
}

/** Every command must run and keep the invariants. Returns the log. */
export async function expectValid(rig: Rig, commands: readonly Command[]): Promise<readonly string[]> {
  const { problem, log } = await runSequence(rig, commands);
  assert(problem === null, `${problem}\n${log.join('\n')}`);
  return log;
}

async function execute(world: World, { lab = 'a' }: Command, { action, refusals, requested }): Promise<void> {
  writeFileSync(join(world.paths.project, 'paddock.yml'), renderManifest(requested, requested.labs[lab]));
  if (refusals.length === 0) return action(world);
  const before = await observe(world);
  try {
    await action(world);
  } catch (error) {
    if (!(error instanceof CommandFailed && refusals.includes(error.reason))) throw error;
    world.log.push(`# refused with ${error.reason}`);
    return assert.deepEqual(await observe(world), before);
  }
  assert.fail(`the command was not refused with ${refusals.join(' or ')}`);
}

export async function openRig(): Promise<Rig & { close(): void }> {
  const directory = mkdtempSync(join(scratchParent(), 'paddock-'));
  const io = startQemuIo(directory);
  const file = join(directory, 'base.qcow2');
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', file, `${baseImage.sizeMiB}M`]);
  execFileSync('qemu-io', ['-c', 'write -P 0x55 510 1', '-c', 'write -P 0xaa 511 1', file]);
  for (const [offset, byte] of Object.entries(baseImage.blocks)) await io.writeBlock(file, offset, byte);
  const close = () => {
    io.close();
    rmSync(directory, { recursive: true, force: true });
  };
  return { directory, baseImage: file, io, host: installStandIns(io), close };
}

/** Syncing is free in memory. A container's /dev/shm can be too small for Paddock's checks of free space. */
function scratchParent(): string {
  const memory = existsSync('/dev/shm') ? statfsSync('/dev/shm') : null;
  return memory !== null && memory.bavail * memory.bsize > 2 ** 32 ? '/dev/shm' : tmpdir();
}
