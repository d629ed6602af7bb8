import { execFileSync } from 'node:child_process';
import { existsSync, lstatSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { commitWorkingTree } from '../lab/source-repository.ts';

const source = temporaryDirectory('paddock-source-');
const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as { version: string };
const files = commitWorkingTree(source);

test('npm install -g works from a Git URL, also over an earlier installation', () => {
  const prefix = temporaryDirectory('paddock-prefix-');
  for (let round = 0; round < 2; round += 1) expectInstalls(`git+${pathToFileURL(source).href}`, prefix);
});

test('npm install -g works from the tarball', () => {
  run(source, 'npm', ['pack', '--prefer-offline']);
  expectInstalls(join(source, `paddock-${version}.tgz`), temporaryDirectory('paddock-prefix-'));
});

function expectInstalls(spec: string, prefix: string) {
  const work = temporaryDirectory('paddock-installed-');
  run(work, 'npm', ['install', '-g', '--prefer-offline', '--prefix', prefix, spec]);
  const installed = join(prefix, 'lib', 'node_modules', 'paddock');
  expect(lstatSync(installed).isDirectory()).toBe(true);
  const shipped = files.filter((file) => /^(docs|examples|qemu|schemas)\//u.test(file));
  expect(shipped.filter((file) => !existsSync(join(installed, file)))).toEqual([]);
  const paddock = (...args: string[]) => run(work, join(prefix, 'bin', 'paddock'), args);
  expect(paddock('--version')).toBe(`${version}\n`);
  paddock('init');
  expect(JSON.parse(paddock('plan', '--json'))).toMatchObject({ nodes: [{ outcome: 'create' }] });
  const inventory = run(work, join(prefix, 'bin', 'paddock-inventory'), ['--list']);
  expect(JSON.parse(inventory).all.hosts).toHaveLength(1);
}

function run(cwd: string, program: string, args: string[]): string {
  const env = { ...process.env, PADDOCK_HOME: join(cwd, 'home'), PADDOCK_CACHE: join(cwd, 'cache') };
  // npm 12 refuses Git URLs by default.
  env.npm_config_allow_git = 'all';
  return execFileSync(program, args, { cwd, env, encoding: 'utf8', stdio: 'pipe', timeout: 5 * 60_000 });
}
