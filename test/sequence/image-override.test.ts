// `--image` and PADDOCK_IMAGE, through the whole command line on real disk files.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { releaseTest } from '../setup/tiers.ts';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);

const manifest = (variables = {}, hosts = {}) => ({
  vars: { vm_image: 'local-base', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '16MiB', vm_disks: [], ...variables },
  hosts: { '10.10.10.10': { nodename: 'db' }, ...hosts },
});

async function openWorld(images = ['base', 'other']) {
  const world = new World(rig);
  onTestFinished(() => world.remove());
  const run = (line) => world.paddock(null, line.replace(/^paddock /u, ''));
  const attempt = async (line) => JSON.parse((await world.run([...line.split(' '), '--json'])).stdout);
  for (const name of images) await run(`image import ${rig.baseImage} --name ${name} --boot bios`);
  world.writeManifest(manifest());
  return { world, run, attempt };
}

test('the option wins over the variable, and both replace only an inherited image and its version', async () => {
  const { world, run } = await openWorld([]);
  const hosts = { '10.10.10.11': { vm_version: '9.5' }, '10.10.10.12': { vm_image: 'alma9' } };
  world.writeManifest(manifest({ vm_image: 'el9', vm_version: '9.6' }, hosts));
  const images = async (line) => (await run(line)).nodes.map(({ image }) => image);
  world.variables.PADDOCK_IMAGE = 'D13';
  expect(await images('validate')).toEqual(['d13:stable', 'd13:stable', 'alma9:stable~9.6']);
  expect(await images('validate --image ubuntu:24.04')).toEqual(['u24:stable', 'u24:stable', 'alma9:stable~9.6']);

  world.writeManifest(manifest({}, { '10.10.10.10': { vm_image: 'local-own' } }));
  expect((await run('validate')).notices).toMatchObject([{ reason: 'image_override_unused' }]);
});

test.each(['', 'two words', 'generic/debian12', 'https://me:secret@images.invalid/a'])(
  'the override %j fails only the commands that read a manifest',
  async (image) => {
    const { world, run, attempt } = await openWorld([]);
    world.variables.PADDOCK_IMAGE = image;
    for (const command of ['validate', 'plan', 'up'])
      expect(await attempt(command)).toMatchObject({
        reason: 'usage_error',
        message: expect.not.stringContaining('secret'),
      });
    await run('purge --yes');
  },
);

test('an override that the lab was made without is named before a recreate', async () => {
  const { world, run, attempt } = await openWorld();
  await run('up');
  world.variables.PADDOCK_IMAGE = 'local-other';
  const { message, next } = await attempt('up');
  expect(message).toContain('unset PADDOCK_IMAGE');
  expect((await run(next[0])).operationId).toBeNull();
});

test('plan suggests start before the destroy of a stopped node that the manifest lacks', async () => {
  const { world, run } = await openWorld(['base']);
  world.writeManifest(manifest({}, { '10.10.10.11': { nodename: 'old' } }));
  for (const line of ['up', 'stop']) await run(line);
  world.writeManifest(manifest());
  const advice = '\n\nnext: paddock start\n  or: paddock destroy old\nthen: paddock up\n';
  expect((await world.run(['plan'])).stdout).toContain(advice);
  expect(await run('plan')).toMatchObject({
    next: ['paddock start'],
    otherWays: [['paddock destroy old', 'paddock up']],
  });
  await run('start');
});

test('a command without the override suggests it before a recreate', async () => {
  const { world, run, attempt } = await openWorld();
  expect((await run('plan --image local-other')).next).toEqual(['paddock up --image local-other']);
  await run('up --image local-other');
  const next = ['paddock up --image local-other', 'paddock recreate db'];
  const refusal = {
    reason: 'recreate_required',
    message: expect.stringMatching(/--image local-other.*recreate/u),
    next,
  };
  expect(await attempt('up')).toMatchObject(refusal);
  expect((await world.run(['up'])).stderr).toContain(`\nnext: ${next[0]}\n  or: ${next[1]}\n`);
  expect(await attempt('plan')).toMatchObject({ blocked: [refusal], next: [next[0]], otherWays: [[next[1]]] });
  expect((await world.run(['plan'])).stdout).toContain(`\n\nnext: ${next[0]}\n  or: ${next[1]}\n`);
  expect((await run(next[0])).operationId).toBeNull();
  expect((await attempt('up --image local-base')).next).toEqual([next[0], 'paddock recreate --image local-base db']);

  world.writeManifest(manifest({ vm_cpu: 2 }));
  const [plan] = (await attempt('up')).next;
  expect((await run(plan)).next).toEqual(['paddock resize --image local-other db']);

  const warning = /warning: .*db was created with --image local-other, but this recreate uses local-base/u;
  expect((await world.run(['recreate', '--dry-run'])).stdout).toMatch(warning);
  expect((await world.run(['recreate', '--dry-run', '--image', 'local-base'])).stdout).not.toMatch(warning);
  const recreated = await world.run(['recreate', '--yes', '--json']);
  expect(recreated.stderr).toMatch(warning);
  expect(JSON.parse(recreated.stdout).notices).toMatchObject([{ reason: 'image_override_dropped' }]);
  world.writeManifest(manifest({ vm_cpu: 2, vm_image: 'local-other' }));
  expect((await attempt('up')).next).toEqual(['paddock recreate db']);
});

releaseTest('a recreate, a clone and an import remember the override', async () => {
  const { run, attempt } = await openWorld();
  await run('up');
  await run('recreate --yes --image local-other');
  await run('clone second');
  await run('export lab.paddock');
  await run('import lab.paddock --lab third');
  for (const lab of ['project', 'second', 'third'])
    expect((await attempt(`up --lab ${lab}`)).next[0]).toContain('up --image local-other');
});

releaseTest('a template serves its image, whether an override or the manifest names it', async () => {
  const { world, run, attempt } = await openWorld();
  const build = async (options) => (await run(`up --cache ${options}`)).cache.result;
  expect(await build('--lab a')).toBe('miss');
  expect(await build('--lab b --image local-other')).toBe('miss');
  expect(await build('--lab c --image local-base')).toBe('hit');
  world.writeManifest(manifest({ vm_image: 'local-other' }));
  expect(await build('--lab d')).toBe('hit');
  expect((await attempt('up --lab c')).next[0]).toBe('paddock --lab c up --image local-base');
  world.writeManifest(manifest());
  expect((await attempt('up --lab d')).next).toEqual(['paddock --lab d recreate db']);
});

releaseTest('retries, the history and commands without a manifest repeat the override', async () => {
  const { world, run, attempt } = await openWorld();
  world.writeManifest(manifest({ vm_provision: [{ name: 'step', run: 'true' }] }));
  world.host.steps.ends.set('db step', [{ kind: 'exit', status: 1 }]);
  world.variables.PADDOCK_IMAGE = 'local-other';
  const failed = await attempt('up');
  delete world.variables.PADDOCK_IMAGE;
  expect(failed.next).toContain('paddock up --image local-other');
  const { again } = await run(`history show ${failed.operationId}`);
  expect(again).toContain('--image local-other');
  await run(again);
  await run('destroy db --yes');
  expect((await attempt('start')).next).toEqual([expect.stringContaining('--image local-other')]);
});

releaseTest('without a manifest, only the image of the lab is accepted', async () => {
  const { world, run, attempt } = await openWorld();
  await run('up --image local-other');
  rmSync(join(world.paths.project, 'paddock.yml'));
  await run('up --image local-other');
  expect(await attempt('recreate --yes --image local-base')).toMatchObject({ reason: 'usage_error' });
});
