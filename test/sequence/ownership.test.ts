// Fixed cases of the ownership rule. Project `one` owns the default lab.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { readDynamicInventory } from '../../src/api/ansible/dynamic-inventory.ts';
import { releaseTest } from '../setup/tiers.ts';
import { manifest, openProjects, persistentDisk } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;

beforeEach(async () => {
  projects = await openProjects(rig);
  for (const name of ['one', 'two']) await projects.write(`${name}/paddock.yml`, manifest(name));
});
afterEach(() => projects.close());

async function check(directory, line, env = {}) {
  const result = await projects.run(directory, line, env);
  expect(result.exit, `${line}: ${result.message}`).toBe(0);
  return result;
}

async function expectRefusal(directory, line = 'purge --yes') {
  const before = projects.data();
  const result = await projects.run(directory, line);
  expect([result.reason, projects.data()], `${directory}: ${line}`).toEqual(['lab_of_other_project', before]);
  return result;
}

const recordPath = (lab = 'default') => join(projects.registry, `${lab}.json`);
const record = (lab) => JSON.parse(readFileSync(recordPath(lab), 'utf8'));

async function inventoryWorks(directory, env = {}) {
  const { signal } = new AbortController();
  const caller = { env: { ...projects.env, ...env }, cwd: projects.at(directory), signal, streams: {} };
  return (await readDynamicInventory(caller)).failures.length === 0;
}

describe('with a lab', () => {
  beforeEach(async () => {
    await check('one', 'up');
  });

  test.each(['purge --yes', 'destroy --yes'])(
    'a clone does not become the main lab after %s and a takeover',
    async (line) => {
      for (const each of ['clone copy', line]) await check('one', each);
      await check('two', 'up');
      const before = projects.data();
      await check('one/src', 'purge --yes');
      expect(projects.data()).toEqual(before);
      await check('one', 'up');
      expect(projects.data()).toEqual({ ...before, one: [expect.any(String)] });
    },
  );

  test('a project with a single lab gets no other when it loses the empty default lab', async () => {
    await check('one', 'purge --yes');
    await check('two', 'up');
    expect(readdirSync(projects.registry)).toEqual(['default.json']);
  });

  test('a rename gives the lab to no other project', async () => {
    await projects.write('copy/paddock.yml', manifest('one'));
    await projects.write('vagrant/Vagrantfile', '');
    await projects.move('one', 'uno');
    await check('two', 'reload');
    for (const directory of ['two', 'two/src', 'copy', 'vagrant']) await expectRefusal(directory);
    expect((await expectRefusal('vagrant/src')).next).toEqual([expect.stringContaining('init --from')]);
    await expectRefusal('.', 'recreate --yes -f two/paddock.yml');
    await projects.write('one/paddock.yml', manifest('new'));
    await check('one', 'reload');
    await expectRefusal('one');
    expect([await inventoryWorks('one'), await inventoryWorks('uno/src')]).toEqual([false, true]);
    await check('uno/src', 'purge --yes');
  });

  test('a move is recorded, but not by plan, validate or a dry run', async () => {
    await projects.move('one', 'elsewhere/uno');
    for (const line of ['plan', 'validate', 'destroy --dry-run']) await check('elsewhere/uno/src', line);
    expect(record().project).toBe(projects.at('one'));
    expect((await check('elsewhere/uno', 'up')).stderr).not.toContain('belongs to');
    expect(record().project).toBe(projects.at('elsewhere/uno'));
    await projects.write('one/paddock.yml', manifest('one'));
    await expectRefusal('one');
  });

  test('projects that swap their paths keep their labs', async () => {
    await check('two', 'up --lab .');
    await projects.move('one', 'uno');
    await projects.move('two', 'one');
    expect(await projects.run('one', 'purge --yes')).toMatchObject({ reason: 'project_moved' });
    await check('one', 'purge --yes --lab .');
    expect(Object.keys(projects.data())).toEqual(['default']);
  });

  test('a reused inode is not the same directory', async () => {
    writeFileSync(recordPath(), JSON.stringify({ ...record(), identity: record().identity.replace(/:.*/u, ':1') }));
    await projects.write('one/paddock.yml', manifest('new'));
    await expectRefusal('one');
    await check('one', 'attach default');
    await check('one', 'purge --yes');
  });

  test.each(['one', 'next'])("a new checkout in %s may discard with the owner's latest manifest", async (path) => {
    const latest = manifest('one', { vm_disks: [persistentDisk] });
    await projects.write('one/paddock.yml', latest);
    await check('one', 'reload');
    projects.remove('one');
    await projects.write(`${path}/paddock.yml`, latest);
    await check(path, 'recreate --yes');
    await check(path, 'purge --yes');
  });

  test('a new checkout at the same path becomes the owner', async () => {
    projects.remove('one');
    await projects.write('one/paddock.yml', manifest('one'));
    expect(await inventoryWorks('one')).toBe(true);
    await check('one', 'up');
    await projects.write('one/paddock.yml', manifest('edited'));
    await check('one', 'recreate --yes');
  });

  test('a copy at the old path of a renamed project does not take its lab', async () => {
    const before = projects.data();
    await projects.move('one', 'one.old');
    await projects.write('one/paddock.yml', manifest('one'));
    await check('one', 'status');
    await check('one', 'purge --yes --lab .');
    await expectRefusal('one');
    expect(projects.data()).toEqual(before);
    expect(await check('one.old', 'status --lab .')).toMatchObject({ lab: 'default' });
  });

  test('another project removes protection only by name', async () => {
    await projects.write('one/paddock.yml', manifest('one', { vm_protect: true }));
    await check('one', 'up');
    await projects.write('two/paddock.yml', manifest('one', { vm_protect: false }));
    for (const line of ['up --yes', 'unprotect']) await expectRefusal('two', line);
    expect(await check('two', 'unprotect --lab default')).toMatchObject({ unprotected: ['a'] });
  });

  test('a deleted working directory must name the lab', async () => {
    expect(await projects.run(null, 'purge --yes')).toMatchObject({ reason: 'usage_error' });
    await check(null, 'purge --yes --lab default');
  });

  test("a clone has its source's owner", async () => {
    await projects.move('one', 'uno');
    await check('.', 'clone trial');
    expect(record('trial').identity).toBe(record().identity);
  });

  test.each([
    ['reload', { vm_disks: [persistentDisk] }],
    ['resize', { vm_disk: '2GiB' }],
  ])("%s changes another project's disks only by name, and is not suggested", async (command, variables) => {
    await projects.write('two/paddock.yml', manifest('one', variables));
    const next = ['paddock up --lab two'];
    expect(await projects.run('two', 'up')).toMatchObject({ next, failures: [{ next }] });
    expect(await check('two', 'plan')).toMatchObject({ nodes: [{ next: next[0] }], blocked: [{ next }] });
    expect(await expectRefusal('two', `${command} a`)).toMatchObject({ next });
    await check('one', 'up');
    await check('two', `${command} a --lab default`);
  });

  test("reload detaches another project's disk only by name", async () => {
    await projects.write('one/paddock.yml', manifest('one', { vm_disks: [persistentDisk] }));
    await check('one', 'reload');
    await expectRefusal('two', 'reload a');
    expect(await check('two', 'reload a --lab default')).toMatchObject({ retained: [{ path: '/data' }] });
  });

  test.each(['two', 'two/src', 'one/tree/src'])('the suggestion in %s creates a separate lab', async (directory) => {
    await projects.write('one/tree/paddock.yml', manifest('one'));
    const before = projects.data();
    await check(directory, (await expectRefusal(directory)).next[0]);
    expect(Object.keys(projects.data())).toHaveLength(2);
    await check(directory, 'purge --yes');
    expect(projects.data()).toEqual(before);
  });

  test('the lab . is that of the nearest manifest, and only up creates it', async () => {
    const env = { PADDOCK_LAB: '.' };
    const before = projects.data();
    const trees = ['one/tree', 'job/tree'];
    for (const tree of trees) await projects.write(`${tree}/paddock.yml`, manifest('one'));
    expect(await check('one/src', 'status', env)).toMatchObject({ lab: 'default' });
    const { lab } = await check('one/tree/src', 'plan', env);
    for (const line of ['validate', 'status', 'purge --yes']) await check('one/tree', line, env);
    await check('.', 'purge --yes', env);
    expect(readdirSync(projects.registry)).toEqual(['default.json']);
    await Promise.all(trees.map((tree) => check(`${tree}/src`, 'up', env)));
    expect(Object.keys(projects.data())).toHaveLength(3);
    expect(await check('one/tree', 'status')).toMatchObject({ lab });
    expect(await check('two', 'plan --lab . -f ../one/tree/paddock.yml')).toMatchObject({ lab });
    expect(await inventoryWorks('one/tree/src', env)).toBe(true);
    for (const tree of trees) await check(tree, 'purge --yes --lab .');
    expect(projects.data()).toEqual(before);
  });
});

test('a project may discard a lab that it created with -f', async () => {
  await projects.write('one/test/lab.yml', manifest('test'));
  await check('one', 'up -f test/lab.yml');
  await expectRefusal('two');
  await check('one', 'purge --yes');
});

test('an up that fails its checks does not claim the default lab', async () => {
  await projects.write('two/paddock.yml', 'all: [');
  await Promise.all([check('one', 'up'), projects.run('two', 'up')]);
  expect(record().project).toBe(projects.at('one'));
  await check('one', 'destroy --yes');
  await projects.run('two', 'up');
  expect(record().project).toBe(projects.at('one'));
});

test('of two first ups, the project that creates the nodes owns the lab', async () => {
  const names = ['one', 'two'];
  for (const nodename of names) await projects.write(`${nodename}/paddock.yml`, manifest(nodename, { nodename }));
  const results = await Promise.all(names.map((name) => projects.run(name, 'up')));
  const [winner, loser] = results[0].exit === 0 ? names : names.toReversed();
  expect(record().project).toBe(projects.at(winner));
  await expectRefusal(loser);
});

const init = { name: 'init', run: 'fill 8388608 1' };
const extra = { name: 'extra', run: 'fill 8388608 2' };
const writeSteps = (directory, ...steps) =>
  projects.write(
    `${directory}/paddock.yml`,
    manifest('one').replace('"hosts"', `"vars":${JSON.stringify({ vm_provision: steps })},"hosts"`),
  );

describe('a copy of a project with steps', () => {
  beforeEach(async () => {
    await writeSteps('one', init);
    await check('one', 'up');
  });

  test.each(['two', 'one/tree'])("in %s runs only the owner's steps without a selection", async (copy) => {
    await writeSteps(copy, init, extra);
    for (const line of ['up --no-provision', 'provision --step init', 'plan']) await check(copy, line);
    for (const line of ['up --yes', 'reload', 'provision', 'provision --step extra'])
      expect(await expectRefusal(copy, line)).toMatchObject({ left: 'nothing' });
    await writeSteps('one', init, extra);
    expect((await check(copy, 'up')).provisioning.steps.at(-1).nodes).toMatchObject([{ ran: true }]);
    await writeSteps(copy, { ...init, run: 'fill 8388608 3' });
    await check(copy, 'up');
    await expectRefusal(copy, 'provision --step init');
    await check(copy, `provision --step init -f ${projects.at('one/paddock.yml')}`);
    await writeSteps(copy, { ...init, rerun: 'always' });
    const { next } = await expectRefusal(copy, 'up');
    await check(copy, 'up --lab default');
    await check(copy, next[0]);
  });

  test("is restricted only while the owner's directory exists", async () => {
    const fault = 'fault disk a / --iops 100';
    await writeSteps('two', init, extra);
    await expectRefusal('two', fault);
    for (const line of [`${fault} --lab default`, 'fault pause a', 'fault heal']) await check('two', line);
    await projects.move('one', 'uno');
    await check('two', 'provision --step init');
    for (const line of ['up', fault]) await expectRefusal('two', line);
    await projects.write('uno/paddock.yml', 'all: [');
    await expectRefusal('two', 'provision --step init');
    projects.remove('uno');
    for (const line of ['up', fault]) await check('two', line);
  });

  test('takes the empty default lab with its own steps', async () => {
    await check('one', 'destroy --yes');
    await writeSteps('two', extra);
    expect((await projects.run('two', 'up --remote lab.invalid')).stderr).toContain('--lab two --remote lab.invalid');
    await check('two', 'up');
  });

  releaseTest("may not run its own steps in the owner's empty named lab", async () => {
    for (const line of ['up --lab named', 'attach named']) await check('one', line);
    await writeSteps('one/tree', extra);
    for (const line of ['destroy --yes', 'purge --yes']) {
      await check('one', line);
      await expectRefusal('one/tree', 'up');
    }
    await writeSteps('one/tree', init);
    await check('one/tree', 'up');
  });

  test('may not run a playbook whose role differs', async () => {
    for (const directory of ['one', 'two']) {
      await writeSteps(directory, init, { name: 'site', playbook: 'site.yml', env: { KEY: { from_env: 'UNSET' } } });
      for (const file of ['site.yml', 'roles/db/tasks/main.yml']) await projects.write(`${directory}/${file}`, '[]');
    }
    // The secret is checked after the ownership, and keeps Ansible from running.
    expect((await projects.run('two', 'up')).failures.map(({ reason }) => reason)).toContain('secret_missing');
    await projects.write('two/roles/db/tasks/main.yml', '[{ command: reset }]');
    await expectRefusal('two', 'up');
  });
});

test('a new checkout is told about the earlier lab at its path', async () => {
  const env = { PADDOCK_LAB: '.' };
  await check('one', 'up', env);
  const [earlier] = Object.keys(projects.data());
  projects.remove('one');
  await projects.write('one/paddock.yml', manifest('edited'));
  const purge = `paddock purge --lab ${earlier}`;
  for (const line of ['purge --yes', 'up', 'status']) expect((await check('one', line, env)).stderr).toContain(purge);
  const { labs } = await check('one', 'list', env);
  expect(labs.filter(({ projectMissing }) => projectMissing)).toMatchObject([{ name: earlier }]);
  await check('one', `${purge} --yes`, env);
  expect((await check('one', 'status', env)).stderr).not.toContain(purge);
  expect(Object.keys(projects.data())).toHaveLength(1);
});

test("a cache hit has the provision log of the other project's build", async () => {
  const logs = [];
  for (const [directory, result] of Object.entries({ one: 'miss', two: 'hit' })) {
    await writeSteps(directory, init);
    expect(await check(directory, 'up --cache --lab .')).toMatchObject({ cache: { result } });
    logs.push((await check(directory, 'logs a --source provision')).lines.join('\n'));
  }
  expect(logs).toEqual([expect.stringContaining('init'), logs[0]]);
});
