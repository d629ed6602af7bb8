// Runs the real Ansible with paddock-inventory, on a lab of fake VMs. The network namespace has only a loopback interface.
/** @module-tag network-namespace */
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { openFakeLab } from '../../crash/fake-lab.ts';
import { checkout, program } from '../../lab/checkout.ts';
import { openNetworkNamespace } from '../../lab/network/network-namespace.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { firstRows, releaseTest } from '../../setup/tiers.ts';

const script = join(checkout, 'dist', 'paddock-inventory.cjs');
const manifest = `all:
  vars: { vm_image: local-empty, vm_mem: 256MiB }
  children:
    db:
      hosts:
        10.10.10.10: { nodename: meta, role: primary }
        web: { ansible_host: 10.10.10.11 }
        router: { ansible_host: 10.10.10.200, vm_skip: true }
`;

const { lab, env: fakePrograms, close } = await openFakeLab(manifest);
let network;
beforeAll(() => {
  network = openNetworkNamespace(lab.folder);
});
afterAll(() => close().finally(network?.close));

// The paths of the lab's keys contain a template, which Ansible must not evaluate.
const user = { HOME: join(lab.folder, "it's {{ a }}"), PADDOCK_HOME: undefined };
const home = join(user.HOME, '.paddock-labs/original');
const original = project('original');

function project(name, text = manifest, file = 'paddock.yml') {
  const directory = join(lab.folder, name);
  mkdirSync(join(directory, 'plays'), { recursive: true });
  writeFileSync(join(directory, file), text);
  writeFileSync(join(directory, 'ansible.cfg'), `[defaults]\ninventory = ${file}, paddock-inventory\n`);
  symlinkSync(script, join(directory, 'paddock-inventory'));
  return directory;
}

function run(cwd, argv, env = {}) {
  return spawnCommand([...network.enter, ...argv], { cwd, env: { ...lab.env, ...user, ...env } }).finished;
}

async function list(cwd, env = {}) {
  const { exit, stdout, stderr } = await run(cwd, [script, '--list'], env);
  expect(exit, stderr).toBe(0);
  const { all, _meta } = JSON.parse(stdout);
  const reachable = all.hosts.filter((host) => 'ansible_port' in _meta.hostvars[host]);
  return { hosts: all.hosts, reachable, blocksOthers: 'ansible_ssh_args' in all.vars, stderr };
}

/** Requires that the real ssh gives up on each host without an attempt to connect. */
async function expectUnreachable(cwd, hosts) {
  const { exit, stdout } = await run(cwd, ['ansible', hosts.join(), '--one-line', '-m', 'raw', '-a', 'true']);
  expect(exit, stdout).toBe(4);
  expect(stdout.match(/^\S+(?= \| UNREACHABLE)/gmu).toSorted()).toEqual(hosts);
  expect(stdout).not.toContain('connect to host');
}

async function up(cwd, ...args) {
  const { exit, stdout, stderr } = await lab.run(['up', ...args], { cwd, env: { ...fakePrograms, ...user } });
  expect(exit, stderr).toBe(0);
  return stdout;
}

function replaceUntilTestEnds(file, text) {
  const before = readFileSync(file);
  onTestFinished(() => writeFileSync(file, before));
  writeFileSync(file, text);
}

const nodes = ['10.10.10.10', 'web'];

releaseTest('without a lab, the hosts are unreachable and nothing is written', async () => {
  mkdirSync(user.HOME);
  expect(await list(original)).toEqual({ hosts: nodes, reachable: [], blocksOthers: false, stderr: '' });
  expect(await list(original, { PADDOCK_LAB: 'new' })).toMatchObject({ hosts: nodes, reachable: [], stderr: '' });
  expect(readdirSync(user.HOME)).toEqual([]);
  await expectUnreachable(original, nodes);
});

test.each(firstRows(1, [[[]], [['--host']], [['--list', 'web']], [['--lab', 'x']]]))(
  '%j is a usage error',
  async (args) => {
    expect(await run(original, [script, ...args])).toMatchObject({ exit: 2, stdout: '' });
  },
);

describe('with a lab', () => {
  beforeAll(() => up(original, 'meta'));

  test('Ansible merges the connections over the manifest', async () => {
    const { stdout, stderr } = await run(original, ['ansible-inventory', '--list']);
    const { db, _meta } = JSON.parse(stdout);
    expect(stderr).toBe('');
    expect(db.hosts.toSorted()).toEqual(['10.10.10.10', 'router', 'web']);
    expect(_meta.hostvars['10.10.10.10']).toMatchObject({ role: 'primary', ansible_ssh_host: '127.0.0.1' });
    expect(_meta.hostvars.router).not.toHaveProperty('ansible_ssh_host');
    expect(await list(join(original, 'plays'))).toMatchObject({ reachable: ['10.10.10.10'], blocksOthers: false });
    await expectUnreachable(original, ['web']);
  });

  releaseTest('ssh gets the paths of the lab as text', async () => {
    // With -G, OpenSSH prints its effective configuration and does not connect.
    const ssh = join(lab.folder, 'print-ssh');
    writeFileSync(ssh, '#!/bin/sh\nexec ssh -G "$@"\n', { mode: 0o755 });
    const argv = ['ansible', '10.10.10.10', '-m', 'raw', '-a', 'true'];
    const { stdout } = await run(original, argv, { ANSIBLE_SSH_EXECUTABLE: ssh });
    expect(stdout).toContain('\nhostname 127.0.0.1\n');
    expect(stdout).toContain(`\nidentityfile ${home}/`);
    expect(stdout).toContain(`\nuserknownhostsfile ${home}/`);
  });

  releaseTest('--host agrees with --list', async () => {
    const json = async (...args) => JSON.parse((await run(original, [script, ...args])).stdout);
    expect(await json('--host', '10.10.10.10')).toEqual((await json('--list'))._meta.hostvars['10.10.10.10']);
    expect(await json('--host', 'constructor')).toEqual({});
  });

  releaseTest('a copy reaches the original lab only if it names that lab', async () => {
    const copy = join(lab.folder, 'copy');
    cpSync(original, copy, { recursive: true });
    const nested = project('original/worktree');
    const renamed = project('renamed', manifest, 'hosts.yml');
    for (const cwd of [copy, join(copy, 'plays'), nested, join(nested, 'plays')])
      expect(await list(cwd), cwd).toMatchObject({ hosts: nodes, reachable: [] });
    expect(await list(renamed)).toMatchObject({ reachable: [], blocksOthers: true });
    expect((await list(copy, { PADDOCK_INVENTORY_MANIFEST: 'paddock.yml' })).reachable).toEqual([]);
    await expectUnreachable(copy, nodes);
    await expectUnreachable(renamed, nodes);
    expect((await list(copy, { PADDOCK_LAB: 'original' })).reachable).toEqual(['10.10.10.10']);
  });

  test('a broken manifest blocks every host, even in a group with its own ssh arguments', async () => {
    const broken = manifest.replace('256MiB', 'plenty').replace('db:', 'db:\n      vars: { ansible_ssh_args: -C }');
    replaceUntilTestEnds(join(original, 'paddock.yml'), broken);
    expect(await list(original)).toEqual({
      hosts: [],
      reachable: [],
      blocksOthers: true,
      stderr: expect.stringContaining('vm_mem'),
    });
    await expectUnreachable(original, nodes);
  });

  releaseTest('a damaged state blocks every host', async () => {
    const newest = readdirSync(join(home, 'state')).filter((name) => /^\d+\.json$/u.test(name));
    const file = newest.toSorted().at(-1);
    replaceUntilTestEnds(join(home, 'state', file), '{');
    expect(await list(original)).toMatchObject({
      reachable: [],
      blocksOthers: true,
      stderr: expect.stringContaining(file),
    });
    await expectUnreachable(original, nodes);
  });

  test.each(firstRows(1, [{ PADDOCK_HOME: '' }, { PADDOCK_LAB: 'Not a name' }, { PADDOCK_INVENTORY_MANIFEST: '-' }]))(
    '%j blocks every host',
    async (env) => {
      const stderr = expect.stringContaining('error: ');
      expect(await list(original, env)).toEqual({ hosts: [], reachable: [], blocksOthers: true, stderr });
    },
  );

  releaseTest('the command that up suggests reaches the lab', async () => {
    const directory = project('with space');
    const output = await up(lab.folder, 'web', '--lab', 'spaced', '-f', join(directory, 'paddock.yml'));
    const [, suggested] = /^Ansible: +(.*) PLAYBOOK$/mu.exec(output);
    const tasks = [{ debug: { var: 'ansible_ssh_private_key_file' } }];
    writeFileSync(join(directory, 'key.yml'), JSON.stringify([{ hosts: 'all', gather_facts: false, tasks }]));
    const { stdout, stderr } = await run(lab.folder, [program, ...suggested.split(' ').slice(1), 'with space/key.yml']);
    expect(stdout, stderr).toContain('{{ a }}/.paddock-labs/spaced/');
  });

  test('an Ansible command in another project does not reach the lab', async () => {
    const refused = await run(project('stranger'), [program, 'ansible', 'all', '-m', 'debug']);
    expect(refused).toMatchObject({ exit: 255, stdout: '', stderr: expect.stringContaining('--lab NAME') });
  });

  releaseTest('a lab from a second manifest blocks the hosts of the first, unless the second is named', async () => {
    const directory = project('two');
    writeFileSync(join(directory, 'small.yml'), manifest.replace(/^ +10\.10\.10\.10:.*\n/mu, ''));
    await up(directory, '--lab', 'small', '-f', 'small.yml');
    expect(await list(directory)).toMatchObject({ reachable: ['web'], blocksOthers: true });
    await expectUnreachable(directory, ['10.10.10.10']);
    const named = await list(lab.folder, { PADDOCK_INVENTORY_MANIFEST: 'two/small.yml' });
    expect(named).toEqual({ hosts: ['web'], reachable: ['web'], blocksOthers: false, stderr: '' });

    const moved = join(lab.folder, 'moved');
    renameSync(directory, moved);
    expect(await list(moved)).toMatchObject({ reachable: ['web'], blocksOthers: true });
  });
});
