import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { readDynamicInventory } from '../../../../src/operations/dynamic-inventory.ts';
import { createStateStore } from '../../../../src/host/state/store.ts';
import { createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { bringUp, lab as modelLab, twoNodes } from '../../engine/lab.ts';
import { createTestDirectory, runInProcess } from '../run-in-process.ts';

let root;
const at = (path) => join(root, path);

function run(directory, line, env = {}) {
  mkdirSync(at(directory), { recursive: true });
  return runInProcess(line.split(' '), root, { cwd: at(directory), env: { PADDOCK_HOME: undefined, ...env } });
}

async function json(directory, line, env = {}) {
  return JSON.parse((await run(directory, `--json ${line}`, env)).stdout);
}

/** Stores the state of a two-node model lab in a lab directory. */
async function storeLab(home, { hasVms = true, manifest = twoNodes } = {}) {
  const model = modelLab();
  await bringUp(model, manifest);
  const layout = { absolute: (path) => join(at(home), path) };
  const store = createStateStore({
    layout,
    version: '0',
    identifiers: createIdentifiers(),
    processes: createProcesses(),
  });
  const state = structuredClone(model.store.history.at(-1));
  if (!hasVms) for (const node of Object.values(state.nodes)) node.process = null;
  const committed = await store.commit(null, { ...state, version: 1 });
  return () => store.discard(committed.value);
}

beforeEach(async () => {
  root = createTestDirectory();
  await run('first', 'init --lab default');
  await run('web', 'init');
});

describe('a lab directory and a name', () => {
  const home = '../.paddock-labs/web';

  it.each([
    ['status', { PADDOCK_HOME: home, PADDOCK_LAB: 'default' }],
    ['purge --yes --lab default', { PADDOCK_HOME: home }],
    [`purge --yes --home ${home}`, { PADDOCK_LAB: 'absent' }],
    [`stop --lab . --home ${home}`, {}],
    ['exec meta.default -- true', { PADDOCK_HOME: home }],
    ['init -f new.yml --lab default', { PADDOCK_HOME: home }],
  ])('conflict in %s with %j', async (line, env) => {
    await storeLab('.paddock-labs/web', { hasVms: false });
    expect(await json('web', line, env)).toMatchObject({ reason: 'lab_ambiguous' });
    expect((await json('web', 'status')).nodes).toHaveLength(2);
  });

  it.each(['web', '.'])('agree with PADDOCK_LAB=%s', async (name) => {
    expect(await json('first', 'status', { PADDOCK_HOME: home, PADDOCK_LAB: name })).toMatchObject({ lab: 'web' });
  });
});

it('asks for the original manifest of a lab that has nodes, as after an import', async () => {
  await storeLab('.paddock-labs/demo', { hasVms: false });
  const advice = { next: [], message: expect.stringContaining('meta, node-1') };
  for (const line of ['ansible all -m ping', 'inventory'])
    expect(await json('empty', `--lab demo ${line}`)).toMatchObject({ reason: 'manifest_not_found', ...advice });
  const caller = { env: { HOME: at('.'), PADDOCK_LAB: 'demo' }, cwd: at('empty'), streams: process };
  expect((await readDynamicInventory({ ...caller, signal: new AbortController().signal })).failures).toMatchObject([
    { reason: 'manifest_not_found', existing: ['meta', 'node-1'] },
  ]);
  await storeLab('.paddock', { hasVms: false });
  expect(await json('empty', 'validate')).toMatchObject({ next: ['paddock init'] });
  writeFileSync(at('empty/paddock.yml'), 'all: { hosts: { 10.10.10.20: { nodename: other } } }');
  expect(await json('empty', '--lab demo ansible all -m ping')).toMatchObject({ reason: 'not_created', ...advice });
});

it('names the lab in the advice to destroy a renamed node', async () => {
  await storeLab('.paddock-labs/web', { hasVms: false });
  writeFileSync(at('web/paddock.yml'), twoNodes.replace('node-1', 'db'));
  for (const line of ['plan', 'plan --json', 'up --json'])
    expect((await run('web', `--lab web ${line}`)).stdout, line).toContain('paddock --lab web destroy node-1');
});

describe('lab selection', () => {
  it.each([
    ['first', 'status', {}, 'default'],
    ['web/a/b', 'status', {}, 'web'],
    ['first', 'plan -f ../web/paddock.yml', {}, 'web'],
    ['web', 'plan -f ../first/paddock.yml', {}, 'default'],
    ['first', 'status', { PADDOCK_LAB: 'web' }, 'web'],
    ['web', 'status --lab default', { PADDOCK_LAB: 'web' }, 'default'],
  ])('in %s, %s with %j selects %s', async (directory, line, env, lab) => {
    expect(await json(directory, line, env)).toMatchObject({ lab });
  });

  it('resolves symlinks and prefers the nearest project', async () => {
    expect(await json('web/Web', 'init')).toMatchObject({ lab: 'web-2' });
    symlinkSync(at('web/Web'), at('first/link'));
    expect(await json('first/link/src', 'plan')).toMatchObject({
      lab: 'web-2',
      source: { path: at('web/Web/paddock.yml') },
    });
  });

  it('uses the working directory for a manifest outside every project', async () => {
    writeFileSync(at('other.yml'), twoNodes);
    expect(await json('web', 'plan -f ../other.yml')).toMatchObject({ lab: 'web' });
  });

  it("finds a named lab's manifest from any directory", async () => {
    expect(await json('empty', 'plan --lab web')).toMatchObject({ source: { path: at('web/paddock.yml') } });
  });

  it.each([
    ['destroy --yes --lab wbe', {}, 'lab_unknown'],
    ['purge --yes --lab web', { PADDOCK_HOME: '../.paddock' }, 'lab_ambiguous'],
    ['purge --yes --lab wbe', { PADDOCK_HOME: '../.paddock' }, 'lab_ambiguous'],
    ['snapshot restore a --yes --lab web --home ../.paddock', {}, 'lab_ambiguous'],
    ['up --lab ../web', {}, 'usage_error'],
    ['purge --yes', { PADDOCK_LAB: '' }, 'usage_error'],
    ['up --lab web', {}, 'lab_name_taken'],
    ['init -f new.yml --lab web', {}, 'lab_name_taken'],
    ['attach web absent', {}, 'usage_error'],
  ])('refuses %s with %j', async (line, env, reason) => {
    expect(await json('first', line, env)).toMatchObject({ reason });
  });

  it('does not let NODE.LAB override --lab', async () => {
    await storeLab('.paddock-labs/web');
    expect(await json('first', 'exec --lab default meta.web -- true')).toMatchObject({ reason: 'no_deployment' });
  });

  it('creates no lab for plan, or for up without a manifest', async () => {
    expect(await json('web', 'plan --lab new')).toMatchObject({ lab: 'new' });
    expect(await json('empty', 'up --lab new')).toMatchObject({ reason: 'manifest_not_found' });
    expect((await json('web', 'list')).labs).toMatchObject([{ name: 'default' }, { name: 'web', selected: true }]);
  });

  it('keeps the first lab of a project until another is attached', async () => {
    await storeLab('.paddock-labs/web');
    await run('web', 'init -f test.yml --lab test');
    expect(await json('web', 'status')).toMatchObject({ lab: 'web' });
    await run('web', 'attach test');
    expect(await json('web', 'status')).toMatchObject({ lab: 'test' });
  });

  it('refuses a damaged record, which attach can replace once it is deleted', async () => {
    await storeLab('.paddock-labs/web');
    writeFileSync(at('.paddock-labs/web.json'), '{');
    expect(await json('web', 'purge --yes')).toMatchObject({ reason: 'lab_record_damaged' });
    rmSync(at('.paddock-labs/web.json'));
    expect(await json('web', 'attach web')).toMatchObject({ project: at('web') });
  });

  it('forgets only an empty lab', async () => {
    const discard = await storeLab('.paddock-labs/web');
    expect(await json('web', 'forget web')).toMatchObject({ reason: 'lab_not_empty' });
    await discard();
    expect(await json('web', 'status')).toMatchObject({ lab: 'web' });
    await run('web', 'forget web');
    expect((await json('web', 'list')).labs).toMatchObject([{ name: 'default', selected: false }]);
  });
});

describe('a moved project with several labs', () => {
  const projects = async () =>
    Object.fromEntries((await json('.', 'list')).labs.map(({ name, project }) => [name, project]));

  beforeEach(async () => {
    await storeLab('.paddock');
    for (const name of ['exp', 'trial']) await run('first', `init -f ${name}.yml --lab ${name}`);
  });

  it.each(['default', 'trial'])('keeps selecting %s', async (lab) => {
    await run('first', `attach ${lab}`);
    renameSync(at('first'), at('moved'));
    expect(await json('moved', 'status')).toMatchObject({ lab });
    expect(await projects()).toEqual({ default: at('moved'), exp: at('moved'), trial: at('moved'), web: at('web') });
  });

  it('is recorded by a command that names one of them', async () => {
    renameSync(at('first'), at('moved'));
    await run('moved', 'status --lab exp');
    expect(await projects()).toEqual({ default: at('moved'), exp: at('moved'), trial: at('moved'), web: at('web') });
    expect(await json('moved', 'status')).toMatchObject({ lab: 'default' });
  });

  it('reports a switch, and takes the other labs along, also on another file system', async () => {
    await run('first', 'attach trial');
    cpSync(at('first'), at('moved'), { recursive: true });
    rmSync(at('first'), { recursive: true });
    expect((await json('moved', 'up --lab exp')).next).toContain('paddock attach exp');
    expect(await json('moved', 'attach exp')).toMatchObject({ moved: ['trial', 'default'], switchedFrom: 'trial' });
    expect(await json('moved', 'status')).toMatchObject({ lab: 'exp' });
  });

  it('leaves the lab of a new project at the old path', async () => {
    renameSync(at('first'), at('moved'));
    await run('first', 'init --lab newcomer');
    await run('moved', 'attach default');
    expect(await projects()).toMatchObject({ exp: at('moved'), newcomer: at('first') });
  });

  it('differs from a single lab that is given to another project', async () => {
    expect(await json('other', 'attach exp')).toMatchObject({ moved: [] });
    expect(await projects()).toMatchObject({ default: at('first'), exp: at('other') });
  });
});

describe('messages', () => {
  it('name the other labs in a project that has none', async () => {
    mkdirSync(at('copy'));
    writeFileSync(at('copy/paddock.yml'), twoNodes);
    const message = expect.stringMatching(/default, web.*--lab NAME/u);
    expect(await json('copy', 'stop')).toMatchObject({ reason: 'no_deployment', message });
    expect(await run('copy', 'purge --yes')).toMatchObject({ exit: 0, stderr: expect.stringContaining('--lab NAME') });
  });

  it.each(['node-1', '--delete-persistent'])('of destroy %s --dry-run repeat that and the lab', async (argument) => {
    await storeLab('.paddock', { hasVms: false });
    const { stdout, stderr } = await run('elsewhere', `destroy ${argument} --dry-run --lab default`);
    expect(stdout, stderr).toMatch(new RegExp(`paddock --lab default destroy --expect-plan \\w+ ${argument}\n`, 'u'));
  });

  it('keep the lab in suggestions and name it in prompts', async () => {
    await storeLab('.paddock-labs/web');
    expect((await json('first', 'up -f ../web/paddock.yml')).next).toContain('paddock --lab web destroy node-1');
    await run('web', 'recover --accept --yes');
    const { stderr } = await run('first', 'destroy --lab web');
    expect(stderr).toContain(`lab: web (${at('web')})`);
    expect(stderr).toContain('next: paddock --lab web destroy --yes');
  });
});

it('installs separate SSH names for labs with the same nodes', async () => {
  for (const home of ['.paddock', '.paddock-labs/web', 'custom']) await storeLab(home);
  const install = async (directory, options = '') =>
    (await json(directory, `ssh-config --install${options}`)).installed;
  expect(await install('first')).toEqual(['meta.default', 'node-1.default']);
  expect(await install('web')).toEqual(['meta.web', 'node-1.web']);
  expect(await install('.', ' --home custom')).toEqual(['meta.paddock', 'node-1.paddock']);
});

it("hides a lab directory from Git, but not the user's files in it", async () => {
  const git = (...args) => execFileSync('git', ['-C', at('web'), ...args], { encoding: 'utf8' });
  git('init', '-q');
  const discard = await storeLab('web/lab');
  await storeLab('web');
  expect(git('status', '--porcelain')).toBe('?? paddock.yml\n');
  await discard();
  expect(existsSync(at('web/lab'))).toBe(false);
});
