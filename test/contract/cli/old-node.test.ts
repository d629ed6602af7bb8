// Every entry point explains an old Node.js. The quick tier only simulates one, by changing `process.version`.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';
import { prepareCondaPackage } from '../../lab/packages/conda-package.ts';
import { isRelease } from '../../setup/sampling.ts';

const dist = (name) => join(checkout, 'dist', name);
const simulated = (version) => () => [
  process.execPath,
  '--import',
  `data:text/javascript,Object.defineProperty(process, 'version', { value: 'v${version}' })`,
];
const installed = (major) => () => [join(prepareCondaPackage('nodejs', major), 'node')];

const versions = [['22.2', simulated('22.2.0')]];
if (isRelease) versions.push(['18', installed('18')], ['12', installed('12')]);

describe.each(versions)('on Node.js %s', { timeout: 15 * 60_000 }, (version, prepare) => {
  const sentence = `Paddock cannot run on Node.js ${version}[.\\d]+: install Node.js 24, or .* package.* before 20.19 and from 21.0 to 22.2 .*`;
  const error = expect.stringMatching(new RegExp(`^error: ${sentence}\\n$`, 'u'));
  const node = (...args) => {
    const [program, ...options] = prepare();
    return spawnSync(program, [...options, ...args], { encoding: 'utf8', cwd: '/', env: {} });
  };

  test.each([
    ['paddock.cjs', '--version'],
    ['paddock.cjs', 'plan'],
    ['paddock-inventory.cjs', '--help'],
    ['git-remote-paddock.cjs', '--help'],
    ['worker.cjs', ''],
    ['remote-worker.cjs', ''],
  ])('%s %s prints one sentence', (name, argument) => {
    expect(node(dist(name), argument)).toMatchObject({ status: 3, stdout: '', stderr: error });
  });

  // Node.js 12 cannot parse the scripts, only the check that setup.sh runs.
  test.each(version === '12' ? ['lib/check-node.cjs'] : ['prepare.mjs', 'demo.mjs', 'verify.mjs', 'package.mjs'])(
    'the script %s prints the same sentence',
    (name) => {
      expect(node(join(checkout, 'scripts', name))).toMatchObject({ status: 3, stdout: '', stderr: error });
    },
  );

  test('the inventory script keeps Ansible from dialing the inventory addresses', () => {
    const { status, stdout, stderr } = node(dist('paddock-inventory.cjs'), '--list');
    expect({ status, stderr }).toEqual({ status: 0, stderr: error });
    expect(JSON.parse(stdout).all.vars).toMatchObject({ ansible_ssh_host: '127.0.0.1', ansible_ssh_port: 0 });
  });

  test('the library loads, and openLab rejects', () => {
    const script = 'require(process.argv[1]).openLab().catch((error) => console.log(error.reason, error.message))';
    expect(node('-e', script, dist('library.cjs')).stdout).toMatch(new RegExp(`^tool_missing ${sentence}\\n$`, 'u'));
  });
});
