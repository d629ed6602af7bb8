import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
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
  const { vars, hosts } = parse(readFileSync(join(root, file), 'utf8')).all;
  expect([vars, hosts['10.10.10.10']]).toMatchObject([{ vm_image: 'u24' }, { vm_disks: [] }]);
  expect(hosts['10.10.10.10'].vm_shares?.map(({ host }) => host)).toEqual(shared && [shared]);
});

test('init --share names the preset that replaces it', async () => {
  const { exit, stderr } = await runInProcess(['init', '--share'], temporaryDirectory('paddock-init-'));
  expect([exit, stderr]).toEqual([2, expect.stringContaining('paddock init dev')]);
});
