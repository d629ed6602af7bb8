// Installs the package into an empty project and runs examples/failover there.
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';
import { openLab } from '../../lab/open-lab.ts';
import { commitWorkingTree } from '../../lab/releases/source-repository.ts';

const { version, devDependencies } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
const runtimes = [...new Set([process.execPath, process.env['PADDOCK_TEST_NODE'] ?? process.execPath])];

test.each(runtimes)('the library loads from the tarball, on %s', async (node) => {
  const directory = temporaryDirectory('paddock-tarball-');
  await execa('npm', ['pack', '--pack-destination', directory], { cwd: checkout });
  const { cwd } = await install([join(directory, `paddock-${version}.tgz`)], node);
  const script = "import { openLab } from 'paddock'; console.log(typeof openLab)";
  expect((await execa(node, ['--input-type=module', '-e', script], { cwd })).stdout).toBe('function');
});

test.each(runtimes)('the example passes from a Git URL, on %s', async (node) => {
  const source = temporaryDirectory('paddock-source-');
  commitWorkingTree(source);
  await expectExamplePasses(`git+${pathToFileURL(source).href}`, node);
});

async function expectExamplePasses(spec: string, node: string) {
  const host = openLab({ manifest: '' });
  onTestFinished(() => host.close());
  const tools = ['vite', 'vitest'].map((name) => `${name}@${devDependencies[name]}`);
  const { cwd, PATH } = await install([spec, ...tools], node);
  cpSync(join(cwd, 'node_modules/paddock/examples/failover'), join(cwd, 'failover'), { recursive: true });

  const env = { ...host.env, PATH, TMPDIR: host.folder, NO_COLOR: '1' };
  const { stdout } = await execa(node, ['node_modules/vitest/vitest.mjs', 'run'], { cwd, env, extendEnv: false });
  expect(stdout).toContain('2 passed (2)');
  expect(host.vms()).toEqual([]);
  expect(readdirSync(host.folder).filter((name) => name.startsWith('paddock-temporary-'))).toEqual([]);
}

async function install(specs: string[], node: string) {
  const cwd = temporaryDirectory('paddock-project-');
  const PATH = `${dirname(node)}:${process.env['PATH']}`;
  writeFileSync(join(cwd, 'package.json'), '{}');
  if (specs[0].startsWith('git+')) writeFileSync(join(cwd, '.npmrc'), 'allow-git=root\n');
  await execa('npm', ['install', '-D', '--prefer-offline', '--no-audit', ...specs], { cwd, env: { PATH } });
  return { cwd, PATH };
}
