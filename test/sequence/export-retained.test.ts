// `export` of a lab with a retained disk, through the whole command line on real disk files.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);

test('export refuses to leave out a retained disk, and its advice works', async () => {
  const world = new World(rig);
  onTestFinished(() => world.remove());
  const run = (line) => world.paddock(null, line.replace(/^paddock /u, ''));
  const exists = (file) => existsSync(join(world.paths.project, file));
  await run(`image import ${rig.baseImage} --name base --boot bios`);
  world.writeManifest({
    vars: { vm_image: 'local-base', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '16MiB', vm_disks: [] },
    hosts: {
      '10.10.10.10': { nodename: 'web' },
      '10.10.10.11': { nodename: 'db', vm_disks: [{ path: '/data', size: '64MiB', persistent: true }] },
    },
  });
  for (const line of ['up', 'destroy db --yes']) await run(line);
  const refusal = JSON.parse((await world.run(['export', 'lab.tar.gz', '--json'])).stdout);
  expect(refusal).toMatchObject({
    reason: 'export_omits_disks',
    next: ['paddock disk export db /data db-data.qcow2 --retained'],
  });
  expect(exists('lab.tar.gz')).toBe(false);
  for (const line of [...refusal.next, 'export lab.tar.gz --omit-retained']) await run(line);
  expect(['db-data.qcow2', 'lab.tar.gz'].map(exists)).toEqual([true, true]);
});
