import { presetNames } from '../../../../src/operations/init/spec.ts';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { settingsFor } from '../../../../src/core/manifest/presets.ts';
import { resolved } from '../../core/manifest/resolve-text.ts';
import { createTestDirectory, runInProcess } from '../run-in-process.ts';

const GiB = 2 ** 30;

async function init(...argv) {
  const folder = createTestDirectory();
  expect(await runInProcess(['init', ...argv], folder)).toMatchObject({ exit: 0 });
  return resolved(readFileSync(join(folder, 'paddock.yml'), 'utf8'));
}

test.each(presetNames)('the options apply to every node of %s', async (name) => {
  const lab = await init(name, '--image', 'ubuntu:24.04', '--cpu', '3', '--mem', '1.5g', '--cidr', '172.20.5.0/24');
  expect(lab.envelope.subnet).toBe('172.20.5.0/24');
  for (const { spec } of lab.nodes)
    expect(spec).toMatchObject({ image: 'u24:stable', cpus: 3, memoryBytes: 1.5 * GiB });
});

test.each([
  [[], { image: 'u24:stable', cpus: 2, memoryBytes: 2 * GiB, rootDiskBytes: 64 * GiB }],
  [['--image', 'local-mini'], { image: 'local-mini', cpus: 1, memoryBytes: GiB / 4, rootDiskBytes: GiB }],
  [['--image', 'el9'], { cpus: 2, memoryBytes: 2 * GiB, rootDiskBytes: 64 * GiB }],
  [['--image', 'local-debian'], { cpus: 2, memoryBytes: 2 * GiB, rootDiskBytes: 64 * GiB }],
])('init %j chooses sizes that fit the image', async (argv, spec) => {
  expect((await init(...argv)).nodes).toMatchObject([{ spec }]);
});

test.each(presetNames)('%s uses --image, or else PADDOCK_IMAGE, or else u24', async (name) => {
  const imageOf = async (env, ...options) => {
    const folder = createTestDirectory();
    await runInProcess(['init', name, ...options], folder, { env });
    return resolved(readFileSync(join(folder, 'paddock.yml'), 'utf8')).envelope.image;
  };
  expect(await imageOf({})).toBe('u24:stable');
  expect(await imageOf({ PADDOCK_IMAGE: 'd13' })).toBe('d13:stable');
  expect(await imageOf({ PADDOCK_IMAGE: 'd13' }, '--image', 'el9')).toBe('el9:stable');
});

test('the preset web has two Ubuntu nodes, and only db has a data disk', async () => {
  const { nodes } = await init('web');
  expect(nodes.map(({ spec }) => [spec.name, spec.image, spec.disks.length])).toEqual([
    ['web', 'u24:stable', 0],
    ['db', 'u24:stable', 1],
  ]);
});

test.each([
  [['--image', 'local-mini'], true],
  [[], false],
  [['--image', 'u24'], false],
])('init %j notes the limits of local-mini: %s', async (argv, isNoted) => {
  const { exit, stdout } = await runInProcess(['init', ...argv], createTestDirectory());
  expect(exit).toBe(0);
  expect(/^note: .*local-mini/mu.test(stdout)).toBe(isNoted);
});

test('the root disk holds a large image', () => {
  expect(settingsFor('local-big', 99.5 * GiB).rootDiskBytes).toBe(100 * GiB);
});

test.each([
  ['--cpu', '0', 'usage_error'],
  ['--mem', '4', 'usage_error'],
  ['--cidr', '10.1.0.0/16', 'usage_error'],
  ['--cidr', '10.0.2.0/24', 'usage_error'],
  ['--cidr', '203.0.113.0/24', 'usage_error'],
  ['--image', 'nobel', 'image_unknown'],
  ['--image', 'local-a\nb: c', 'image_unknown'],
])('%s %j is rejected and writes nothing', async (flag, value, reason) => {
  const folder = createTestDirectory();
  const { exit, stdout } = await runInProcess(['init', flag, value, '--json'], folder);
  expect([exit, JSON.parse(stdout).reason]).toEqual([2, reason]);
  expect(readdirSync(folder)).toEqual([]);
});
