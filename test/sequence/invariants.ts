// Compares the real labs with the model.
import assert from 'node:assert/strict';
import {
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { join, relative } from 'node:path';
import { checkFaultsInEffect, checkListedFaults } from './faults.ts';
import { hasUnfetchedWork, isEmpty, type Lab, labNames, type Model } from './model.ts';
import type { World } from './world.ts';

/** A step that is wrongly left out shows in the disks. */
export function checkStepRuns({ host }: World, { runs }: Model): void {
  for (const [index, run] of host.steps.runs.entries())
    assert(runs.includes(run) && host.steps.runs.indexOf(run) === index, `a finished step ran again: ${run}`);
  host.steps.runs.length = 0;
}

/** Every lab can start, and its VMs then see the predicted disks. `checked` remembers what needs no second look. */
export async function checkLabs(world: World, model: Model, checked: Set<string>): Promise<void> {
  for (const [name, lab] of Object.entries(model.labs)) {
    const nodes = Object.keys(lab.nodes).sort();
    const running = nodes.filter((node) => lab.nodes[node].power === 'running');
    const vms = world.vmsOf(name).map(({ config }) => config.name);
    assert.deepEqual(vms.sort(), running, `lab ${name} runs [${vms}] instead of [${running}]`);
    checkFaultsInEffect(world, name, lab);
    const directory = world.labDirectory(name);
    if (isEmpty(lab) || !isNew(checked, [lab, listFiles(directory).map(stamp), listFiles(world.paths.cache)])) continue;
    await checkListedFaults(world, name, lab);
    await checkWork(world, name, lab);
    const check = () => {
      checkFaultsInEffect(world, name, lab);
      return checkDisks(world, name, lab, checked);
    };
    const stopped = nodes.filter((node) => !running.includes(node));
    // A start refuses a node whose VM has a fault.
    const line = lab.faults.length === 0 ? 'start' : `start ${stopped.join(' ')}`;
    await (stopped.length === 0 ? check() : whileStarted(world, name, line, check));
  }
}

/** `destroy --yes` refuses exactly the nodes whose work the host may lack. */
async function checkWork(world: World, name: string, lab: Lab): Promise<void> {
  for (const [node, { checkout }] of Object.entries(lab.nodes)) {
    const expected = hasUnfetchedWork(lab, node);
    if (checkout === undefined || expected === null) continue;
    const { stdout } = await world.run(['--lab', name, 'destroy', node, '--yes', '--dry-run', '--json']);
    const { reason = null, message = 'it is allowed' } = JSON.parse(stdout);
    assert(
      reason === (expected ? 'work_not_fetched' : null),
      `destroy misjudges the work of ${node}.${name}: ${message}`,
    );
  }
}

async function checkDisks(world: World, name: string, lab: Lab, checked: Set<string>): Promise<void> {
  const directory = world.labDirectory(name);
  const { operation, retained } = await world.readState(name);
  assert(operation === null, `lab ${name} has an unfinished operation`);
  for (const { config } of world.vmsOf(name)) {
    const isClosed = lab.nodes[config.name].isClosed === true;
    assert.equal(config.internet === false, isClosed, `${config.name}.${name} is ${isClosed ? 'open' : 'closed'}`);
  }
  const bases = listFiles(join(directory, 'bases')).map(stamp);
  const check = async (subject, file, disk) => {
    if (isNew(checked, [disk, stamp(file), bases])) await world.expectDisk(subject, file, disk);
  };
  for (const [node, { disks }] of Object.entries(lab.nodes))
    for (const [path, disk] of Object.entries(disks))
      await check(`the disk ${path} of ${node}.${name}`, world.diskFile({ lab: name, node, disk: path }), disk);
  const expected = Object.entries(lab.retained).flatMap(([node, disks]) =>
    Object.keys(disks).map((path) => node + path),
  );
  expected.push(...lab.abandoned);
  const actual = retained.map(({ node, path }) => node + path);
  assert.deepEqual(actual.toSorted(), expected.sort(), `lab ${name} retains [${actual}] instead of [${expected}]`);
  const reattachable = retained.filter(
    ({ node, path }, index) => lab.retained[node]?.[path] && actual.lastIndexOf(node + path) === index,
  );
  for (const { node, path, file } of reattachable)
    await check(`the retained disk ${path} of ${node}.${name}`, join(directory, file), lab.retained[node][path]);
}

/** A start repairs a lab, which would hide faults from later commands. It therefore acts on a copy at the same path. */
async function whileStarted(world: World, lab: string, line: string, check: () => Promise<void>): Promise<void> {
  const directory = world.labDirectory(lab);
  const original = join(world.root, 'original');
  const vms = new Map(world.host.vms);
  renameSync(directory, original);
  copyDirectory(original, directory);
  await world.paddock(lab, line);
  await check();
  world.log.pop();
  world.host.vms = vms;
  rmSync(directory, { recursive: true });
  renameSync(original, directory);
}

function copyDirectory(from: string, to: string): void {
  mkdirSync(to, { mode: 0o700 });
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const copyFile = from.endsWith('/bases') ? linkSync : copyFileSync;
    (entry.isDirectory() ? copyDirectory : copyFile)(join(from, entry.name), join(to, entry.name));
  }
}

/** A sequence need not use its snapshots, so each is read once at the end. */
export async function checkSnapshots(world: World, lab: string, { snapshots }: Lab): Promise<void> {
  const file = join(world.paths.output, 'saved.qcow2');
  for (const [snapshot, nodes] of Object.entries(snapshots))
    for (const [node, saved] of Object.entries(nodes))
      for (const [path, disk] of Object.entries(saved?.disks ?? {})) {
        await world.paddock(lab, `disk export ${node} ${path} ../output/saved.qcow2 --snapshot ${snapshot}`);
        await world.expectDisk('the exported disk', file, disk);
        world.log.pop();
        rmSync(file);
      }
}

/** Everything that a refusal must leave as it was. Taking the lock is no change. */
export async function observe(world: World) {
  const states = {};
  for (const lab of labNames) states[lab] = { ...(await world.readState(lab)), version: null, fence: null };
  return {
    states,
    labs: world.createdLabs(),
    vms: [...world.host.vms.values()].map(({ identity }) => identity.pid),
    files: [...listDataFiles(world), ...listFiles(world.paths.output)].map(stamp),
  };
}

export function checkNothingRemains(world: World): void {
  const files = listDataFiles(world).map((file) => relative(world.root, file));
  assert(files.length === 0, `files remain: ${files.join(', ')}`);
  assert(world.host.vms.size === 0, 'a VM remains');
}

function listDataFiles({ paths: { home, cache, project } }: World): string[] {
  const isData = (file) => /memory|\.img$/u.test(file) || readFileSync(file).subarray(0, 3).toString() === 'QFI';
  return [home, cache, project].flatMap(listFiles).filter(isData);
}

function listFiles(directory: string): string[] {
  if (!existsSync(directory)) return [];
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .sort();
}

function stamp(file: string): string {
  const { ino, size, mtimeMs } = statSync(file);
  return [file, ino, size, mtimeMs].join(' ');
}

function isNew(seen: Set<string>, value: unknown): boolean {
  const { size } = seen;
  return seen.add(JSON.stringify(value)).size > size;
}
