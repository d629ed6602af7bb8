// Which manifest's unapplied protection counts for a lab, through the whole command line on real disk files.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { releaseTest } from '../setup/tiers.ts';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);

const manifest = (variables = {}) => ({
  vars: { vm_image: 'local-base', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '16MiB', vm_disks: [], ...variables },
  hosts: { '10.10.10.10': { nodename: 'db' } },
});

async function labWithClone(variables = {}) {
  const world = new World(rig);
  onTestFinished(() => world.remove());
  world.writeManifest(manifest(variables));
  await world.paddock(null, `image import ${rig.baseImage} --name base --boot bios`);
  for (const line of ['up', 'stop', 'clone copy']) await world.paddock('main', line);
  const refusal = async (line: string, cwd = world.paths.project) =>
    JSON.parse((await world.run([...line.split(' '), '--json'], { cwd })).stdout).reason;
  return { world, refusal };
}

test.each([
  ['node_protected', { vm_protect: true }],
  ['protection_not_checked', { vm_cpu: 'many' }],
])("the project's manifest causes %s for a clone only once that is its main lab", async (reason, variables) => {
  const { world, refusal } = await labWithClone();
  world.writeManifest(manifest(variables));
  expect(await refusal('--lab main purge --dry-run')).toBe(reason);
  for (const lab of ['--lab copy', `--home ${world.labDirectory('copy')}`])
    for (const command of ['destroy', 'purge']) expect(await refusal(`${lab} ${command} --dry-run`)).toBeUndefined();
  await world.paddock(null, 'attach copy');
  for (const line of ['purge --yes', '--lab copy purge --yes']) expect(await refusal(line)).toBe(reason);
});

releaseTest("another project's manifest does not stand in for one that is gone", async () => {
  const { world, refusal } = await labWithClone();
  const other = join(world.root, 'other');
  mkdirSync(other);
  rmSync(join(world.paths.project, 'paddock.yml'));
  writeFileSync(join(other, 'paddock.yml'), JSON.stringify({ all: manifest({ vm_protect: true }) }));
  for (const lab of ['copy', 'main']) expect(await refusal(`--lab ${lab} purge --yes`, other)).toBeUndefined();
});

const disk = (persistent: boolean) => ({ vm_disks: [{ path: '/data', size: '16MiB', persistent }] });

test.each([
  ['node_protected', { ...disk(false), vm_protect: true }],
  ['usage_error', disk(true)],
])("another manifest cannot recreate the lab past its project's, and fails with %s", async (reason, variables) => {
  const { world, refusal } = await labWithClone(disk(false));
  const other = join(world.root, 'other.yml');
  writeFileSync(other, JSON.stringify({ all: manifest(disk(false)) }));
  world.writeManifest(manifest(variables));
  for (const option of ['--dry-run', '--yes']) expect(await refusal(`recreate db -f ${other} ${option}`)).toBe(reason);
});

releaseTest("the project's manifest still protects the lab after another has been applied", async () => {
  const { world, refusal } = await labWithClone();
  const other = join(world.root, 'other.yml');
  writeFileSync(other, JSON.stringify({ all: manifest({ vm_alias: ['other'] }) }));
  expect(await refusal(`up -f ${other}`)).toBeUndefined();
  world.writeManifest(manifest({ vm_protect: true }));
  for (const line of ['destroy', 'purge', '--lab main purge'])
    expect(await refusal(`${line} --yes`)).toBe('node_protected');
});
