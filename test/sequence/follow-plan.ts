// Runs the `next:` commands of a plan as a user would, and compares the result with what the plan has promised.
import { resolve } from 'node:path';
import { expect } from 'vitest';
import { observe } from './invariants.ts';
import { baseImage } from './model.ts';
import type { World } from './world.ts';

export const lab = 'a';
const markOffset = 2 ** 22;
const diskEffects = ['replaces', 'removes', 'setsAside', 'attaches', 'makes'];

/** These reasons block `up` only until the plan's other commands have run. */
const resolvedByCommands = [
  'reload_required',
  'resize_required',
  'recreate_required',
  'nodes_removed',
  'envelope_changed',
  'address_taken',
  'name_held',
];

/** The byte that was written to each disk file. */
export type Marks = Map<string, number>;

/** Returns false if the plan is blocked. Otherwise the lab matches the inventory afterwards. */
export async function followPlan(world: World, inventory, marks: Marks): Promise<boolean> {
  world.writeManifest(inventory);
  const plan = await world.paddock(lab, 'plan');
  const { stdout: text } = await world.run(['--lab', lab, 'plan']);
  world.log.push(text);
  // The last alternative applies the plan.
  const commands = plan.otherWays?.at(-1) ?? plan.next;
  const lastWay = text.slice(text.lastIndexOf('\n  or: ') + 1);
  expect(lastWay.match(/(?<=^(?:next| {2}or|then): ).*/gmu) ?? []).toEqual(commands);
  if (isBlocked(plan)) {
    const before = await observe(world);
    await expect(world.paddock(lab, 'up')).rejects.toHaveProperty('reason');
    expect(await observe(world)).toEqual(before);
    return false;
  }
  const before = marks.size === 0 ? [] : await listDisks(world);
  for (const line of commands.map((command) => command.replace('paddock ', '')))
    await world.paddock(null, /\b(?:recreate|destroy)\b/u.test(line) ? `${line} --yes` : line);
  const { stdout: nextPlan } = await world.run(['--lab', lab, 'plan']);
  world.log.push(nextPlan);
  expect(nextPlan.match(/^(?:next|Plan): .*|is blocked/gmu)).toEqual(['Plan: nothing to do']);
  const after = await listDisks(world);
  checkEffects(plan, before, after);
  await checkContents(world, inventory, after, marks);
  return true;
}

function isBlocked({ blocked, nodes }): boolean {
  return (
    blocked.some(({ reason }) => !resolvedByCommands.includes(reason)) ||
    nodes.some(({ action, next }) => action !== 'none' && next === null)
  );
}

async function listDisks(world: World) {
  const { disks } = await world.paddock(lab, 'disk list');
  world.log.pop();
  return disks.map((disk) => ({ ...disk, label: disk.path === null ? 'root disk' : `disk ${disk.path}` }));
}

function checkEffects({ nodes }, before, after): void {
  const promised = [];
  for (const { name, action, actionEffects } of nodes) {
    for (const effect of diskEffects) {
      const disks = actionEffects[effect].filter((label) => /^(?:root )?disk\b/u.test(label));
      promised.push(...disks.map((label) => `${name} ${effect} ${label}`));
    }
    for (const label of actionEffects.keeps) {
      const { file } = before.find((disk) => disk.node === name && disk.label === label && disk.state === 'attached');
      // A destroyed node can keep a disk only as a retained disk.
      if (action === 'destroy') promised.push(`${name} setsAside ${label}`);
      else expect(after).toContainEqual(expect.objectContaining({ file, state: 'attached' }));
    }
  }
  expect(observedEffects(before, after).sort()).toEqual(promised.sort());
}

function observedEffects(before, after): string[] {
  const effects = [];
  const created = new Set(after.filter(({ file }) => before.every((disk) => disk.file !== file)));
  for (const { node, label, file, state } of before) {
    const now = after.find((disk) => disk.file === file);
    if (now === undefined) {
      const successor = [...created].find((disk) => disk.node === node && disk.label === label);
      effects.push(`${node} ${created.delete(successor) ? 'replaces' : 'removes'} ${label}`);
    } else if (now.state !== state) {
      effects.push(state === 'attached' ? `${node} setsAside ${label}` : `${node} attaches ${label} (${file})`);
    }
  }
  return [...effects, ...[...created].map(({ node, label }) => `${node} makes ${label}`)];
}

/** A file that has survived still has its mark. A new file is empty, and gets a mark. */
async function checkContents(world: World, { hosts }, disks, marks: Marks): Promise<void> {
  const attached = [];
  for (const { node, path, label, file, state, sizeBytes } of disks) {
    const absolute = resolve(world.labDirectory(lab), file);
    const sizeMiB = sizeBytes / 2 ** 20;
    const blocks = { ...(path === null && baseImage.blocks), [markOffset]: marks.get(file) ?? 0 };
    await world.expectDisk(`${label} of ${node}`, absolute, { sizeMiB, blocks });
    if (state === 'attached') attached.push({ absolute, description: `${node} ${path ?? '/'} ${sizeMiB}MiB` });
    if (marks.has(file)) continue;
    marks.set(file, (marks.size % 255) + 1);
    await world.io.writeBlock(absolute, markOffset, marks.get(file));
  }
  const wanted = Object.values(hosts).flatMap(({ nodename, vm_disk, vm_disks }) => [
    `${nodename} / ${vm_disk}`,
    ...vm_disks.map(({ path, name, size }) => `${nodename} ${path ?? name} ${size}`),
  ]);
  expect(attached.map(({ description }) => description).sort()).toEqual(wanted.sort());
  const open = world.vmsOf(lab).flatMap(({ config }) => [config.rootDisk, ...config.dataDisks.map(({ file }) => file)]);
  expect(open.sort()).toEqual(attached.map(({ absolute }) => absolute).sort());
}
