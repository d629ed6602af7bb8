import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';
import { firstRows, sampleRows } from '../../setup/tiers.ts';
import { vagrantfile, writeProject } from './convert.ts';

function openProject(files) {
  const { root, home } = writeProject(files);
  const run = (line: string) => {
    const env = { PATH: process.env.PATH, HOME: home, SIZE: '768' };
    const args = [join(checkout, 'dist', 'paddock.cjs'), ...line.split(' '), '--json'];
    const { status, stdout } = spawnSync(process.execPath, args, { cwd: root, env, encoding: 'utf8' });
    return { status, ...JSON.parse(stdout) };
  };
  return { root, run };
}

test('a conversion without differences exits with 0, and its manifest is valid from another directory', () => {
  const body = 'config.vm.provider(:libvirt) { |v| v.memory = ENV["SIZE"] }\nconfig.vm.provision :shell, path: "a.sh"';
  const { root, run } = openProject({ Vagrantfile: vagrantfile(body), 'a.sh': 'true' });
  mkdirSync(join(root, 'lab'));
  expect(run('init --from . --env SIZE -f lab/paddock.yml')).toMatchObject({
    status: 0,
    complete: true,
    provider: 'libvirt',
    machines: [{ name: 'default', node: 'default', skipped: false }],
    variables: [{ name: 'SIZE', passed: true }],
  });
  expect(run('validate -f lab/paddock.yml').status).toBe(0);
  expect(readFileSync(join(root, 'lab', 'paddock.yml'), 'utf8')).toMatch(/vm_mem: 768MiB[^]*script: \.\.\/a\.sh/u);
});

test.each(
  firstRows(1, [
    ['ip: "192.168.56.5"', ['paddock plan', 'paddock up', 'paddock network connect']],
    ['ip: "192.168.56.5", virtualbox__intnet: true', ['paddock plan', 'paddock up']],
  ]),
)('a private network with %s is followed by %j', (options, next) => {
  const { run } = openProject({ Vagrantfile: vagrantfile(`config.vm.network "private_network", ${options}`) });
  expect(run('init --from Vagrantfile')).toMatchObject({ status: 0, next });
});

test('a difference exits with 5, and the manifest is still written', () => {
  const { root, run } = openProject({ Vagrantfile: vagrantfile('config.vm.provision :salt') });
  const { status, complete, findings } = run('init --from Vagrantfile');
  expect([status, complete, existsSync(join(root, 'paddock.yml'))]).toEqual([5, false, true]);
  expect(findings[0]).toMatchObject({ level: 'behavior', kind: 'provisioner', file: 'Vagrantfile', line: 3 });
});

test.each(
  sampleRows(3, [
    ['--from Vagrantfile -f Vagrantfile', 'manifest_exists'],
    ['--from Vagrantfile', 'vagrantfile_failed'],
    ['--from absent', 'usage_error'],
    ['--from ubuntu.box', 'usage_error'],
    ['--from Vagrantfile --provider docker', 'usage_error'],
    ['--from Vagrantfile --env UNSET', 'usage_error'],
    ['--from Vagrantfile --image nothing', 'image_unknown'],
    ['--env SIZE', 'usage_error'],
  ]),
)('init %s fails with %s and changes nothing', (options, reason) => {
  const { root, run } = openProject({ Vagrantfile: 'raise' });
  expect(run(`init ${options}`)).toMatchObject({ reason });
  expect([readdirSync(root), readFileSync(join(root, 'Vagrantfile'), 'utf8')]).toEqual([['Vagrantfile'], 'raise']);
});
