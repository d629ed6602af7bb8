import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { sizesForHost } from '../../../src/core/manifest/presets.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { runInProcess } from '../../unit/cli/run-in-process.ts';

test.each([
  ['home/shop', [], 'home/shop/paddock.yml', '.'],
  ['home/shop', ['-f', 'lab.yml'], 'home/shop/api/lab.yml', '..'],
  ['home/other', [], 'home/shop/api/paddock.yml', undefined],
  ['home', [], 'home/shop/api/paddock.yml', undefined],
  ['.', [], 'home/shop/api/paddock.yml', undefined],
])('with a checkout at %s, init dev %j writes %s and shares %s', async (checkout, options, file, shared) => {
  const root = temporaryDirectory('paddock-init-');
  const cwd = join(root, 'home/shop/api');
  for (const path of [cwd, join(root, checkout, '.git')]) mkdirSync(path, { recursive: true });
  expect(await runInProcess(['init', 'dev', ...options], join(root, 'home'), { cwd })).toMatchObject({ exit: 0 });
  const { vars } = parse(readFileSync(join(root, file), 'utf8')).all;
  expect(vars).toMatchObject({ vm_image: 'u24', vm_disks: [] });
  expect(vars.vm_shares?.map(({ host }) => host)).toEqual(shared && [shared]);
});

test('init --share names the preset that replaces it', async () => {
  const { exit, stderr } = await runInProcess(['init', '--share'], temporaryDirectory('paddock-init-'));
  expect([exit, stderr]).toEqual([2, expect.stringContaining('paddock init dev')]);
});

test.each([
  [1, 1.9, 1, 0.5],
  [4, 7.7, 2, 3.5],
  [32, 64, 4, 4],
])('a host with %d CPUs and %d GiB gives %d CPUs and %d GiB', (hostCpus, hostGiB, cpus, gibibytes) => {
  expect(sizesForHost(hostCpus, hostGiB * 2 ** 30)).toEqual({ cpus, memoryBytes: gibibytes * 2 ** 30 });
});
