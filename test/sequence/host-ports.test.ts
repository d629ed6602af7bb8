// A lab's access to its host in a clone and in an archive, through the whole command line on real disk files.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);

test('a clone keeps the ports and the management route, and an archive has neither', async () => {
  const world = new World(rig);
  onTestFinished(() => world.remove());
  const access = (lab) =>
    Object.fromEntries(
      world.vmsOf(lab).map(({ config, filter }) => [config.name, [config.defaultRoute, filter.loopbackPorts]]),
    );
  await world.paddock(null, `image import ${rig.baseImage} --name base --boot bios`);
  world.writeManifest({
    vars: { vm_image: 'local-base', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '16MiB', vm_disks: [] },
    hosts: {
      '10.10.10.10': { nodename: 'web', vm_host_ports: [5432], vm_proxy: 'http://localhost:3142' },
      '10.10.10.11': { nodename: 'db', vm_default_route: 'management' },
    },
  });
  for (const line of ['up', 'clone b', 'export lab.tar.gz']) await world.paddock('a', line);
  const original = { web: [undefined, [3142, 5432]], db: ['management', []] };
  expect([access('a'), access('b')]).toEqual([original, original]);

  const archive = join(world.paths.project, 'lab.tar.gz');
  const description = execFileSync('tar', ['-xOf', archive, 'paddock-lab.json'], { encoding: 'utf8' });
  expect(description).toContain('10.10.10.11');
  expect(description).not.toMatch(/loopbackPorts|management/u);
  await world.paddock('c', 'import lab.tar.gz');
  expect(access('c')).toEqual({ web: [undefined, []], db: [undefined, []] });
});
