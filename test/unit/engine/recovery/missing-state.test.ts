import { expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { unknownVmFailure } from '../../../../src/core/recovery/evidence.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { oneNode, twoNodes } from '../lab.ts';
import { cliAfter, modelCli } from '../../cli/model-cli.ts';

const lockedDisk = {
  kind: 'unknown',
  why: 'conflicting_evidence',
  qmp: 'no_listener',
  process: 'not_asked',
  detail: 'no process, but the root disk is locked',
  trace: 'disk_in_use',
};

const stoppedLab = () => cliAfter(oneNode, 'up', 'stop');

/** Returns the same host without its state. */
async function withoutState() {
  const { host } = await stoppedLab();
  const store = createMemoryStore();
  const cli = modelCli({ host, store, ports: modelPorts(host, { store, firstIdentifier: 500 }) });
  cli.manifests.set('paddock.yml', oneNode);
  return cli;
}

test.each([
  ...[
    'plan',
    'plan --exit-code',
    'up',
    'recover',
    'recover --dry-run',
    'hosts',
    'ssh-config',
    'start',
    'destroy --yes',
    'destroy --dry-run',
    'purge --dry-run',
  ],
  ...['resize --all', 'resize meta', 'recreate --yes', 'recreate meta --yes', 'reload'],
  ...['logs --source events', 'disk restore meta /data x --yes', 'disk delete-snapshot meta /data x --yes'],
  'disk delete meta /data --yes',
  ...['snapshot list', 'snapshot save x', 'snapshot restore x --yes', 'snapshot delete x --yes'],
])('without state, %s reports the orphaned node and how to adopt it', async (line) => {
  const cli = await withoutState();
  const { exit, answer } = await cli.run(line);
  expect([exit, answer.reason]).toEqual([7, 'unregistered_nodes']);
  expect(answer.message).toMatch(/nodes\/meta-[0-9a-f]{8} \(node meta.*missing from the state/u);
  expect(answer.next).toEqual(['paddock recover --adopt', 'paddock status']);
  expect(cli.store.history).toEqual([]);
});

test.each([
  ...['start node-1', 'restart node-1', 'destroy node-1 --yes', 'destroy node-1 --dry-run'],
  ...['recreate node-1 --yes', 'resize node-1', 'disk restore node-1 /data x --yes'],
])('when the state lacks one of two nodes, %s names its directory', async (line) => {
  const cli = await cliAfter(twoNodes, 'up', 'stop');
  const state = cli.state();
  const lab = state?.lab ?? null;
  const without = ({ 'node-1': _, ...others }) => others;
  const lost = { ...state, nodes: without(state.nodes), version: state.version + 1 };
  await cli.store.commit(state, { ...lost, lab: { ...lab, applied: without(lab.applied) } });
  const { exit, answer } = await cli.run(line);
  expect([exit, answer.reason, answer.next?.[0]]).toEqual([7, 'unregistered_nodes', 'paddock recover --adopt']);
  expect(answer.message).toContain('node node-1');
});

test.each(['exec meta true', 'ssh meta', 'console meta', 'cp a meta:b'])(
  'without state, %s does not suggest starting a stopped node',
  async (line) => {
    const cli = await withoutState();
    const { answer, stderr } = await cli.run(line);
    expect(answer.reason, stderr).toBe('vm_not_running');
    expect(answer.message).toContain('not in a usable state file');
    expect(answer.next).toEqual(['paddock recover --adopt']);
  },
);

test('without state, status suggests how to adopt the nodes', async () => {
  const cli = await withoutState();
  const { exit, answer } = await cli.run('status');
  expect(exit).toBe(0);
  expect(answer).toMatchObject({
    note: 'the state does not list meta; recover --adopt adds meta back to the state',
  });
  expect((await cli.run('disk list')).answer).toMatchObject({
    note: expect.stringContaining('recover --adopt adds meta back to the state'),
  });
  expect(await cli.run('recover --adopt --yes')).toMatchObject({ exit: 0 });
  expect((await cli.run('status')).answer).toMatchObject({ note: null });
});

test('without state, purge lists the retained disks that it would adopt, then deletes them', async () => {
  const { host, store: before } = await stoppedLab();
  const made = modelCli({ host, store: before, ports: modelPorts(host, { store: before, firstIdentifier: 300 }) });
  expect(await made.run('destroy --yes')).toMatchObject({ exit: 0 });
  const store = createMemoryStore();
  for (const operation of before.archived) await store.archive(operation, { owner: null });
  const cli = modelCli({ host, store, ports: modelPorts(host, { store, firstIdentifier: 500 }) });
  const { exit, answer } = await cli.run('purge --yes');
  expect([exit, answer.reason]).toEqual([7, 'unregistered_disks']);
  expect(answer.message).toContain('(data of meta): retained from an earlier node');
  expect(answer.next).toEqual(['paddock recover --adopt', 'paddock purge']);
  for (const next of answer.next ?? []) expect(await cli.run(`${next} --yes`), next).toMatchObject({ exit: 0 });
  expect([...host.files.keys()].filter((file) => file.includes('/disks/'))).toEqual([]);
});

test.each([0, 1])(
  'either of two instances is adopted once the directory of the other is moved away (%i)',
  async (kept) => {
    const made = await stoppedLab();
    expect(await made.killedAt('recreate meta --yes', 'before hypervisor.launch')).not.toBeNull();
    const { host } = made;
    const store = createMemoryStore();
    const cli = modelCli({ host, store, ports: modelPorts(host, { store, firstIdentifier: 500 }) });
    cli.manifests.set('paddock.yml', oneNode);
    expect((await cli.run('status')).answer).toMatchObject({
      note: 'the state does not list meta; meta has more than one directory. To compare them, run recover --adopt in this lab',
    });
    const { exit, answer } = await cli.run('recover --adopt --yes');
    expect([exit, answer.reason, answer.next]).toEqual([4, 'adoption_conflict', []]);
    expect(answer.message).toMatch(
      /root disk present.*root disk present.*move its directory out of the lab directory, then/u,
    );
    const folders = [...new Set([...host.files.keys()].flatMap((file) => /nodes\/meta-\w+\//u.exec(file)?.[0] ?? []))];
    expect(folders).toHaveLength(2);
    for (const file of [...host.files.keys()]) if (file.includes(folders[1 - kept] ?? '')) host.files.delete(file);
    expect(await cli.run('recover --adopt --yes')).toMatchObject({ exit: 0 });
    expect(await cli.run('up')).toMatchObject({ exit: 0 });
    expect(cli.state()?.nodes['meta']?.folder).toBe(folders[kept]?.slice(0, -1));
  },
);

/** Creates two nodes without state. The process of the second is not visible from here. */
async function withUnobservableNode() {
  const made = await cliAfter(twoNodes, 'up', 'stop');
  const store = createMemoryStore();
  const model = modelPorts(made.host, { store, firstIdentifier: 500 });
  const { hypervisor } = model;
  const observe = (target) => (target.name === 'node-1' ? Promise.resolve(lockedDisk) : hypervisor.observe(target));
  const stop = (action, target) =>
    target.name === 'node-1'
      ? Promise.resolve(fail(unknownVmFailure(target.name, lockedDisk)))
      : hypervisor.stop(action, target);
  const ports = { ...model, hypervisor: { ...hypervisor, observe, stop } };
  const cli = modelCli({ host: made.host, store, ports });
  cli.manifests.set('paddock.yml', twoNodes);
  return cli;
}

test('without state, a VM that may run elsewhere is reported without circular suggestions', async () => {
  const cli = await withUnobservableNode();
  const whole = await cli.run('status');
  expect(whole.answer).toMatchObject({
    note: 'the state does not list meta, node-1; recover --adopt adds meta back to the state; cannot determine whether the VM of node-1 is running, so it is not adopted. If it runs on another host or in a container, stop it there',
  });
  expect((await cli.run('status node-1')).answer).toMatchObject({
    nodes: [],
    unregistered: [{ made: { name: 'node-1' }, untold: lockedDisk.detail }],
  });
  expect((await cli.run('up')).answer.next).toContain('paddock recover --adopt');
  const adopted = await cli.run('recover --adopt --yes');
  expect(adopted).toMatchObject({ exit: 5, answer: { adopted: [{ name: 'meta' }], next: [] } });
  expect(adopted.stderr).toMatch(/not adopted: .*node-1.*the root disk is locked.*Stop it there/u);
  for (const line of ['recover --adopt --yes', 'up', 'purge --yes', 'stop node-1']) {
    const { exit, answer, stderr } = await cli.run(line);
    expect([line, exit, answer.next?.filter((next) => next !== 'paddock status')]).toEqual([line, 7, []]);
    expect(stderr, line).toContain('the root disk is locked');
  }
  expect(Object.keys(cli.state()?.nodes ?? {})).toEqual(['meta']);
});

test.each(['plan', 'hosts', 'ssh-config'])('%s behaves normally if no lab ever existed', async (line) => {
  const cli = await cliAfter(oneNode);
  const { exit, answer } = await cli.run(line);
  expect([exit, answer.reason]).toEqual(line === 'plan' ? [0, undefined] : [4, 'no_deployment']);
});

/** Simulates state written by a newer version of Paddock. */
async function withNewerState() {
  const cli = await stoppedLab();
  const unread = failure('state_newer_schema', { file: '/h/state/0000000099.json', writtenBy: '9.9.9' });
  cli.store.read = cli.store.readLastGood = async () => fail(unread);
  return cli;
}

const acting = /paddock (?:up|start|stop|restart|reload|resize|recreate|destroy|purge|recover|disk restore)/u;

test.each([
  ...['exec meta true', 'ssh meta', 'console meta', 'cp a meta:b', 'status', 'disk list', 'history'],
  ...[
    'plan',
    'hosts',
    'ssh-config',
    'up',
    'start meta',
    'recover',
    'recover --adopt',
    'disk export meta /data x --snapshot y',
  ],
])('with state from a newer version, %s suggests no mutating command', async (line) => {
  const cli = await withNewerState();
  const { answer } = await cli.run(line);
  expect((answer.next ?? []).join('; ')).not.toMatch(acting);
  if (answer.reason === 'vm_not_running')
    expect(answer.message).toContain('its state can be changed only by a newer paddock');
  if (line === 'exec meta true') expect(answer.reason).toBe('vm_not_running');
});

test.each(['up', 'recover --adopt --yes'])(
  '%s suggests moving away damaged state whose version cannot be incremented',
  async (line) => {
    const cli = await stoppedLab();
    const about = { file: '/h/state/9999999999.json', problem: 'is empty', lastGood: '/h/state/0000000009.json' };
    cli.store.read = () => Promise.resolve(fail(failure('state_damaged', { ...about, isMaxVersion: true })));
    const { exit, answer } = await cli.run(line);
    expect([exit, answer.reason, answer.next]).toEqual([7, 'state_damaged', ['paddock status']]);
    expect(answer.message).toMatch(/9999999999\.json: .*\. Move the file elsewhere$/u);
  },
);
