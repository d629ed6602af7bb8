// What `status` and the dry runs report after a fixed sequence of commands.
import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);

const manifest = (variables) => ({
  vars: { vm_image: 'local-base', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '16MiB', vm_disks: [], ...variables },
  hosts: { '10.10.10.10': { nodename: 'db' } },
});

async function openWorld() {
  const world = new World(rig);
  onTestFinished(() => world.remove());
  await world.paddock(null, `image import ${rig.baseImage} --name base --boot bios`);
  world.writeManifest(manifest({}));
  await world.paddock(null, 'up');
  return world;
}

test('status shows a failed step until it succeeds or leaves the manifest', async () => {
  const world = await openWorld();
  const failedSteps = async () => (await world.paddock(null, 'status')).nodes[0].failedSteps;
  for (const name of ['repaired', 'removed']) {
    world.writeManifest(manifest({ vm_provision: [{ name, run: `echo ${name}` }] }));
    world.host.steps.ends.set(`db ${name}`, [{ kind: 'exit', status: 1 }]);
    await expect(world.paddock(null, 'up')).rejects.toMatchObject({ reason: 'step_failed' });
    expect(await failedSteps()).toEqual([name]);
    expect(await world.run(['status'])).toMatchObject({ exit: 0, stdout: expect.stringContaining(`${name} failed`) });
    if (name === 'removed') world.writeManifest(manifest({}));
    await world.paddock(null, 'up');
    expect(await failedSteps()).toBeUndefined();
  }
});

test('every dry run marks the persistent disks, and no others', async () => {
  const world = await openWorld();
  const expectMarks = async (...lines) => {
    let text = '';
    for (const line of lines) text += (await world.run([...line.split(' '), '--dry-run'])).stdout;
    const disks = new Set(text.match(/(?:persistent )?disk \/\w+/gu));
    expect(disks, lines[0]).toEqual(new Set(['persistent disk /pg', 'disk /log']));
  };
  const onBothDisks = (line) => ['/pg', '/log'].map((path) => line.replace('PATH', path));
  await world.paddock(null, 'snapshot save without');
  const vm_disks = ['/pg', '/log'].map((path) => ({ path, size: '16MiB', persistent: path === '/pg' }));
  world.writeManifest(manifest({ vm_disks }));
  await expectMarks('recreate');
  for (const line of ['reload', 'stop', 'snapshot save with']) await world.paddock(null, line);
  for (const { file } of (await world.paddock(null, 'disk list')).disks)
    execFileSync('qemu-img', ['snapshot', '-c', 's', resolve(world.labDirectory('project'), file)]);
  for (const line of ['recreate', 'recreate --delete-persistent', 'destroy', 'destroy --delete-persistent', 'purge'])
    await expectMarks(line);
  const { disks } = (await world.paddock(null, 'purge --dry-run')).nodes[0];
  expect(disks.filter(({ persistent }) => persistent)).toMatchObject([{ path: '/pg', end: 'deleted' }]);
  for (const name of ['with', 'without']) await expectMarks(`snapshot restore ${name}`);
  for (const line of ['restore db PATH s', 'delete-snapshot db PATH s', `import db PATH ${rig.baseImage}`])
    await expectMarks(...onBothDisks(`disk ${line}`));
  await world.paddock(null, 'snapshot restore without --yes');
  await expectMarks(...onBothDisks('disk delete db PATH'));
  for (const line of ['recreate --delete-persistent', 'purge']) await expectMarks(line);
});
