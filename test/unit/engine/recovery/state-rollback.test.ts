import { expect, test } from 'vitest';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { lab, oneNode } from '../lab.ts';
import { modelCli } from '../../cli/model-cli.ts';
import { isRelease } from '../../../setup/sampling.ts';

/** Creates one node with data on a persistent disk and runs the commands. */
async function labAfter(lines) {
  const cli = modelCli(lab());
  cli.manifests.set('paddock.yml', oneNode);
  for (const line of lines) expect(await cli.run(line), line).toMatchObject({ exit: 0 });
  return cli;
}

/** Returns the same host without this state version or any later version. */
function rollBackState({ host, store: before }, history) {
  const store = createMemoryStore({ history, archived: before.archived, inputs: before.inputs });
  const cli = modelCli({ host, store, ports: modelPorts(host, { store, firstIdentifier: 500, pid: 3 }) });
  cli.manifests.set('paddock.yml', oneNode);
  return cli;
}

const disksOf = ({ host }) => [...host.files.keys()].filter((file) => file.includes('/disks/'));

/** Runs a command. If it is refused, runs the suggested commands and retries. */
async function runWithSuggestions(cli, line) {
  for (let tries = 0; tries < 6; tries += 1) {
    const { exit, answer, stderr } = await cli.run(line);
    if (exit === 0) return 'done';
    const [next = ''] = answer.next ?? [];
    if (next === '') return stderr;
    await cli.run(next.replace(/ --yes|$/u, ' --yes'));
  }
  return 'goes in a circle';
}

/** The release tier tests every version of the first instance, and every third of the second, which has many more. */
test.each([
  ['up and stop', ['up', 'stop'], 1],
  ['recreate', ['up', 'recreate --yes'], 3],
])('after %s and any state rollback, stop and destroy lose no disk and leave no VM', async (_, lines, step) => {
  const { length } = (await labAfter(lines)).store.history;
  for (let kept = 1; kept < length; kept += isRelease ? step : 3 * step) {
    const whole = await labAfter(lines);
    const cli = rollBackState(whole, whole.store.history.slice(0, kept));
    const disks = disksOf(whole);
    for (const line of ['stop', 'destroy --yes'])
      expect([kept, line, await runWithSuggestions(cli, line)]).toEqual([kept, line, 'done']);
    expect([kept, disksOf(cli), [...cli.host.vms.keys()]]).toEqual([kept, disks, []]);
  }
});

/** Kills a recreate just after its new VM starts, then rolls the state back to before that VM. */
async function cutWithin(kept, { isSilent }) {
  const whole = await labAfter(['up']);
  const before = whole.store.history.length;
  expect(await whole.killedAt('recreate --yes', 'after hypervisor.cont')).not.toBeNull();
  // Until the guest produces output, nothing in its directory shows that it has run.
  if (isSilent) whole.host.ran.clear();
  return { cli: rollBackState(whole, whole.store.history.slice(0, before + kept)), whole };
}

const versionsOfRecreate = [0, 3, 6, 9, 12, 15, 17, 18];

test.each([...versionsOfRecreate, 19])(
  'a replacement VM unknown to the rolled-back state (%i) is terminated with its node',
  async (kept) => {
    const { cli, whole } = await cutWithin(kept, { isSilent: true });
    const disks = disksOf(whole);
    await cli.run('recover --adopt --yes');
    const done = await runWithSuggestions(cli, 'destroy --yes');
    if (done !== 'done') {
      // The user must choose between two instances with one name, so nothing was changed.
      expect(done).toBe('goes in a circle');
      expect([...cli.host.vms.keys()]).toHaveLength(1);
      return;
    }
    expect([disksOf(cli), [...cli.host.vms.keys()]]).toEqual([disks, []]);
  },
);

test.each(versionsOfRecreate)(
  'when a rollback (%i) leaves two instances, both can be stopped and either can use the persistent disk',
  async (kept) => {
    const { cli, whole } = await cutWithin(kept, { isSilent: false });
    const disks = disksOf(whole);
    expect(await cli.run('stop meta')).toMatchObject({ exit: 0 });
    expect([...cli.host.vms.keys()]).toEqual([]);
    const [older = '', newer = ''] = [
      ...new Set([...cli.host.files.keys()].flatMap((file) => /^.*nodes\/[^/]+/u.exec(file) ?? [])),
    ];
    for (const file of [...cli.host.files.keys()]) if (file.startsWith(newer)) cli.host.files.delete(file);
    expect(older).not.toBe(newer);
    expect(await cli.run('recover --adopt --yes')).toMatchObject({ exit: 0 });
    expect(await runWithSuggestions(cli, 'up')).toBe('done');
    expect(disksOf(cli)).toEqual(disks);
    expect(cli.state()?.nodes['meta']?.disks[0]?.diskUuid).toBe(/([0-9a-f-]{36})\.qcow2/u.exec(disks[0] ?? '')?.[1]);
  },
);

test('recovering rolled-back state restores the settings applied since', async () => {
  const first = await labAfter(['up']);
  const older = [...first.store.history];
  first.manifests.set('paddock.yml', oneNode.replace('nodename: meta', 'nodename: meta\n      vm_protect: true'));
  expect((await first.run('up')).exit).toBe(0);
  const cli = rollBackState(first, older);
  for (const line of ['plan', 'purge --yes', 'up', 'start', 'recreate --yes', 'recover']) {
    const { exit, answer } = await cli.run(line);
    expect([line, exit, answer.reason, answer.next?.[0]]).toEqual([
      line,
      7,
      'state_outdated',
      'paddock recover --adopt',
    ]);
  }
  expect((await cli.run('status')).answer).toMatchObject({
    note: expect.stringMatching(/^the state is an outdated copy; .*recover --adopt adds meta/u),
  });
  expect((await cli.run('recover --adopt --yes')).exit).toBe(0);
  expect((await cli.run('purge --yes')).answer.reason).toBe('node_protected');
  expect(await cli.run('up')).toMatchObject({ exit: 0 });
});

test('files that predate the first state do not block a new lab', async () => {
  const ended = await labAfter(['up', 'destroy --yes --delete-persistent']);
  const cli = rollBackState(ended, []);
  expect(await cli.killedAt('up', 'before hypervisor.launch')).not.toBeNull();
  for (const line of ['up', 'stop', 'start', 'destroy --yes'])
    expect(await cli.run(line), line).toMatchObject({ exit: 0 });
});

test('a rollback is reported even if none of its nodes remain', async () => {
  const ended = await labAfter(['up', 'stop']);
  const older = [...ended.store.history];
  expect((await ended.run('destroy --yes')).exit).toBe(0);
  const cli = rollBackState(ended, older);
  expect((await cli.run('status')).answer).toMatchObject({
    note: 'the state is an outdated copy. To update it, run recover --adopt in this lab',
    nodes: [],
  });
  expect((await cli.run('recover --adopt --yes')).exit).toBe(0);
  expect((await cli.run('status')).answer).toMatchObject({ note: null, nodes: [], retained: [{ path: '/data' }] });
  expect((await cli.run('up')).exit).toBe(0);
});

test.each(['up', 'start'])(
  'a VM launched by a killed %s is found although the rolled-back state marks it stopped',
  async (line) => {
    const whole = await labAfter(['up', 'stop']);
    const older = [...whole.store.history];
    expect(await whole.killedAt(line, 'after hypervisor.cont')).not.toBeNull();
    const cli = rollBackState(whole, older);
    const { nextPid } = cli.host;
    expect((await cli.run(line)).answer).toMatchObject({ nodes: [{ action: 'started', state: 'running' }] });
    expect((await cli.run('status')).answer).toMatchObject({ nodes: [{ recorded: 'running', observed: 'running' }] });
    expect(cli.host.nextPid).toBe(nextPid);
  },
);

test('state from another lab is not treated as a rollback', async () => {
  const ours = await labAfter(['up']);
  const made = lab();
  const theirs = modelCli({
    ...made,
    ports: modelPorts(made.host, { store: made.store, firstIdentifier: 9_000 }),
  });
  theirs.manifests.set('paddock.yml', oneNode);
  expect((await theirs.run('up')).exit).toBe(0);
  const cli = rollBackState(ours, theirs.store.history.slice(-1));
  for (const line of ['plan', 'up'])
    expect((await cli.run(line)).answer, line).toMatchObject({
      reason: 'unregistered_nodes',
      message: expect.stringContaining(theirs.state()?.lab?.id ?? '-'),
    });
});
