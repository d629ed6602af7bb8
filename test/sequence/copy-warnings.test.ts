// Warnings and advice that protect the data of copied disks, through the whole command line on real disk files.
import { execFileSync } from 'node:child_process';
import { chmodSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);
let world: World;
const run = (line) => world.paddock(null, line);

beforeEach(async () => {
  world = new World(rig);
  await run(`image import ${rig.baseImage} --name base --boot bios`);
  const sizes = { vm_image: 'local-base', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '16MiB', vm_disks: [] };
  world.writeManifest({
    vars: { ...sizes, vm_provision: [{ name: 'init', run: 'true' }] },
    hosts: {
      '10.10.10.10': { nodename: 'web' },
      '10.10.10.11': { nodename: 'db', vm_disks: [{ path: '/data', size: '64MiB', persistent: true }] },
    },
  });
  for (const line of ['up --no-provision', 'stop', 'snapshot save s']) await run(line);
});
afterEach(() => world.remove());

test('an import names the steps that would run on its data', async () => {
  const importData = async () => (await world.run('disk import db /data data.qcow2 --yes'.split(' '))).stderr;
  await run('disk export db /data data.qcow2');
  expect(await importData()).toContain('provision --step init --mark-done db');
  await run('provision --step init --mark-done db');
  expect(await importData()).not.toContain('--mark-done');
});

test('the refusal to clone a snapshot of a destroyed node suggests no restore', async () => {
  await run('destroy db --yes');
  const { stdout } = await world.run('clone copy --snapshot s --json'.split(' '));
  expect(JSON.parse(stdout).reason).toBe('snapshot_unusable');
  expect(stdout).not.toContain('restore');
});

test('status warns about a layer that Paddock 0.3 has truncated', async () => {
  await run('clone copy --snapshot s');
  const bases = join(world.labDirectory('copy'), 'bases');
  const sizeOf = (file) => JSON.parse(execFileSync('qemu-img', ['info', '--output=json', file]))['virtual-size'];
  const layers = readdirSync(bases).filter((name) => /^frozen-.*qcow2$/u.test(name));
  const layer = layers.map((name) => join(bases, name)).find((file) => sizeOf(file) === 64 * 2 ** 20);
  chmodSync(layer, 0o600);
  execFileSync('qemu-img', ['resize', '--shrink', layer, '16M']);
  const { nodes } = await world.paddock('copy', 'status');
  expect(nodes.flatMap(({ warnings }) => warnings)).toEqual([expect.stringMatching(/\/data .*16.*64/u)]);
});
