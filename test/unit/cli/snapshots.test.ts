import { describe, expect, it } from 'vitest';
import { failure, ok } from '../../../src/core/errors/result.ts';
import { saveSnapshot } from '../../../src/operations/snapshot/save.ts';
import { twoNodes, valueOf } from '../engine/lab.ts';
import { contents, runningLab, savedData, savedLab, succeed, vmStates, write } from './snapshot-lab.ts';

const diskFull = [failure('disk_full', { path: '/home', mountPoint: '/' })];
const reasonOf = async (cli, line) => (await cli.run(line)).answer.reason;
const verbs = ({ host }) =>
  host.effects.flatMap((effect) => /^(?:pause|save|cont|stop|revert|load)\b/u.exec(effect) ?? []).join(' ');

async function promptOf(cli, line) {
  let lines = [];
  cli.ports.approver.confirm = async (question) => {
    lines = question.lines;
    return { kind: 'no_terminal' };
  };
  expect(await reasonOf(cli, line)).toBe('confirmation_required');
  return lines;
}

async function addShare(cli) {
  cli.host.files.set('/srv/a', 'folder');
  cli.manifests.set('paddock.yml', twoNodes.replace('node-1,', 'node-1, vm_shares: [{ host: /srv/a, guest: /a }],'));
  await succeed(cli, 'reload --shares');
}

describe('snapshot save', () => {
  it('pauses all nodes before it saves any', async () => {
    const cli = await runningLab();
    await succeed(cli, 'snapshot save base');
    expect(verbs(cli)).toBe('pause pause save save cont cont');
    expect((await succeed(cli, 'snapshot list')).snapshots).toMatchObject([
      { name: 'base', sizeBytes: 2 ** 27 + 600_000, nodes: [{ name: 'meta', memory: true }, { name: 'node-1' }] },
    ]);
  });

  it.each(['pause node-1', 'save node-1', 'cont meta'])('is rolled back if "%s" fails', async (effect) => {
    const cli = await runningLab();
    cli.host.failing.set(effect, diskFull);
    const { exit, answer } = await cli.run('snapshot save base');
    expect([exit, answer.reason]).toEqual([6, 'disk_full']);
    expect(answer.next).toContain('paddock snapshot save base');
    expect([vmStates(cli), savedData(cli)]).toEqual([['running', 'running'], []]);
    expect(await succeed(cli, 'snapshot list')).toMatchObject({ snapshots: [], incomplete: [] });
  });

  it('continues the nodes after an interrupt', async () => {
    const cli = await runningLab();
    const interrupt = new AbortController();
    cli.ports.events.emit = ({ action }) => action === 'pause_vm' && interrupt.abort();
    const request = { name: 'base', scope: null, diskOnly: false, signal: interrupt.signal };
    expect(valueOf(await saveSnapshot(cli.ports, request)).status).toBe('cancelled');
    expect([vmStates(cli), cli.state().lab.snapshots]).toEqual([['running', 'running'], undefined]);
  });

  it.each(['', '--disk-only'])('checks free space first %s', async (flag) => {
    const cli = await runningLab();
    cli.ports.resources.diskSpace = async () => ok({ freeBytes: 2 ** 20, mountPoint: '/' });
    expect([await reasonOf(cli, `snapshot save base ${flag}`), verbs(cli)]).toEqual(['disk_space_short', '']);
  });

  it('flushes each guest before it pauses any', async () => {
    const cli = await runningLab();
    const calls = [];
    cli.ports.guest.capture = async (...args) => {
      calls.push([JSON.stringify(args), verbs(cli)]);
      return ok(0);
    };
    await succeed(cli, 'snapshot save base');
    expect(calls).toEqual(Array(2).fill([expect.stringContaining('sync'), '']));
  });

  it('does not overwrite the snapshot on a reattached disk', async () => {
    const cli = await savedLab();
    for (const line of ['destroy --yes', 'up']) await succeed(cli, line);
    write(cli, 'new');
    const { answer } = await cli.run('snapshot save base');
    expect([answer.reason, cli.host.effects]).toEqual(['snapshot_name_taken', []]);
    await succeed(cli, `${answer.next.at(-1)} --yes`);
    await succeed(cli, 'snapshot save base');
  });

  it('refuses a suspended node', async () => {
    const cli = await runningLab();
    await succeed(cli, 'suspend meta');
    expect(await reasonOf(cli, 'snapshot save base')).toBe('node_suspended');
  });

  it('saves a node with a share only without memory', async () => {
    const cli = await runningLab();
    await addShare(cli);
    expect(await reasonOf(cli, 'snapshot save base')).toBe('memory_not_savable');
    cli.ports.guest.capture = async () => ok(0);
    await succeed(cli, 'snapshot save base --disk-only');
    write(cli, 'later');
    await succeed(cli, 'snapshot restore base --yes');
    expect(contents(cli)).toEqual({ disks: ['saved'], memory: [undefined, undefined] });
    await succeed(cli, 'plan --exit-code');
  });
});

describe('snapshot restore', () => {
  it.each(['status', 'stop', 'stop meta', 'suspend'])('returns disks and memory after %s', async (command) => {
    const cli = await savedLab();
    await succeed(cli, command);
    cli.host.effects.length = 0;
    const { nodes } = await succeed(cli, 'snapshot restore base --yes');
    expect(nodes).toMatchObject(Array(2).fill({ action: 'restored', ready: true }));
    expect([...cli.host.files].join()).not.toContain('paddock-suspend');
    expect(verbs(cli)).toMatch(/^stop stop revert revert load/u);
    expect(contents(cli)).toEqual({ disks: ['saved'], memory: ['saved', 'saved'] });
  });

  it('stops a node that was saved stopped, and leaves other nodes alone', async () => {
    const cli = await runningLab();
    for (const line of ['stop meta', 'snapshot save base meta', 'start']) await succeed(cli, line);
    write(cli, 'later');
    await succeed(cli, 'snapshot restore base --yes');
    expect(contents(cli)).toEqual({ disks: ['later', 'saved'], memory: ['later'] });
  });

  it('restores only the named nodes', async () => {
    const cli = await savedLab();
    const other = cli.state().nodes['node-1'];
    expect(await promptOf(cli, 'snapshot restore base meta')).toContainEqual(
      expect.stringMatching(/keeps +node node-1/u),
    );
    expect((await cli.run('snapshot restore base meta')).answer.next).toContain(
      'paddock snapshot restore base meta --yes',
    );
    await succeed(cli, 'snapshot restore base meta --yes');
    expect(contents(cli)).toEqual({ disks: ['later', 'saved'], memory: ['later', 'saved'] });
    expect(cli.state().nodes['node-1']).toEqual(other);
  });

  it('offers the nodes that outlive a destroyed peer', async () => {
    const cli = await savedLab();
    await succeed(cli, 'destroy node-1 --yes');
    expect((await cli.run('snapshot restore base --yes')).answer.next).toContain('paddock snapshot restore base meta');
    expect(await reasonOf(cli, 'snapshot restore base node-1 --yes')).toBe('snapshot_unusable');
    expect((await cli.run('snapshot restore base --disk-only --yes')).answer.next).toEqual([
      'paddock snapshot restore base meta --disk-only',
    ]);
    await succeed(cli, 'snapshot restore base meta --yes');
    expect(contents(cli)).toEqual({ disks: ['saved'], memory: ['saved'] });
    expect(await promptOf(cli, 'recreate meta')).toContainEqual(expect.stringContaining('snapshot base'));
  });

  it('suggests no additional nodes after a failure', async () => {
    const cli = await savedLab();
    cli.host.failing.set('revert meta', diskFull);
    for (const line of ['snapshot restore base meta --yes', 'start'])
      expect((await cli.run(line)).answer.next).toContain('paddock snapshot restore base meta');
  });

  it('finishes all nodes of a failed restore together', async () => {
    const cli = await savedLab();
    cli.host.failing.set('revert node-1', diskFull);
    await cli.run('snapshot restore base --yes');
    await succeed(cli, 'snapshot restore base meta --yes');
    expect(contents(cli)).toEqual({ disks: ['saved'], memory: ['saved', 'saved'] });
  });

  it('moves back and forth across a resize', async () => {
    const cli = await savedLab();
    cli.manifests.set('paddock.yml', twoNodes.replace('vm_cpu: 1', 'vm_cpu: 2').replaceAll('1GiB', '2GiB'));
    for (const line of ['resize --all', 'snapshot save large', 'snapshot restore base --yes']) await succeed(cli, line);
    const [{ outcome, changes }] = (await succeed(cli, 'plan')).nodes;
    expect([outcome, changes.length]).toEqual(['resize', 3]);
    await succeed(cli, 'snapshot restore large --yes');
    await succeed(cli, 'plan --exit-code');
    expect([...cli.host.vms.values()].map(({ cpus }) => cpus)).toEqual([2, 2]);
  });

  it('tells restored guests about a node that was added since', async () => {
    const cli = await savedLab();
    const savedGuests = new Map(cli.host.guests);
    cli.manifests.set('paddock.yml', `${twoNodes}    10.10.10.12: { nodename: added, vm_disks: [] }\n`);
    await succeed(cli, 'up');
    for (const [uuid, marker] of savedGuests) cli.host.guests.set(uuid, marker);
    await succeed(cli, 'snapshot restore base --yes');
    expect(cli.host.guests.get(cli.state().nodes.meta.uuid).join('\n')).toMatch(/host \S+ added.*peer added/su);
    expect((await succeed(cli, 'up')).operationId).toBeNull();
  });

  it('detaches a share that the saved memory does not have', async () => {
    const cli = await savedLab();
    await addShare(cli);
    await succeed(cli, 'snapshot restore base --yes');
    expect([...cli.host.vms.values()].flatMap(({ config }) => config.shares)).toEqual([]);
    expect(cli.ports.seen).toContainEqual({
      kind: 'warning',
      node: 'node-1',
      warning: { reason: 'shares_detached', node: 'node-1' },
    });
    expect((await succeed(cli, 'plan')).nodes[1].next).toBe('paddock reload --shares node-1');
  });

  it('lists every disk in the prompt', async () => {
    const lines = await promptOf(await savedLab(), 'snapshot restore base');
    expect(lines.filter((line) => /root disk|persistent disk \/data/u.test(line))).toHaveLength(3);
  });

  it('is refused for a protected node', async () => {
    const cli = await savedLab(twoNodes.replace('node-1,', 'node-1, vm_protect: true,'));
    expect([await reasonOf(cli, 'snapshot restore base --yes'), verbs(cli)]).toEqual(['node_protected', '']);
  });

  it('stops nothing if saved data is missing', async () => {
    const cli = await savedLab();
    cli.host.files.delete(savedData(cli).at(-1));
    expect([await reasonOf(cli, 'snapshot restore base --yes'), verbs(cli)]).toEqual(['snapshot_damaged', '']);
  });

  it('blocks its nodes after a failure, and finishes without a node that is then destroyed', async () => {
    const cli = await savedLab();
    cli.host.failing.set('revert node-1', diskFull);
    expect((await cli.run('snapshot restore base --yes')).answer.next).toContain('paddock snapshot restore base');
    expect((await succeed(cli, 'status')).nodes[0].warnings.join()).toContain('paddock snapshot restore base meta');
    for (const line of [
      'start meta',
      'up',
      'restart',
      'recreate meta --yes',
      'snapshot save other',
      'snapshot delete base --yes',
    ])
      expect(await reasonOf(cli, line), line).toBe('snapshot_restore_unfinished');
    await succeed(cli, 'destroy node-1 --yes');
    await succeed(cli, 'snapshot restore base --yes');
    expect(contents(cli)).toEqual({ disks: ['saved'], memory: ['saved'] });
  });
});

it.each([
  ['snapshot save base', 'snapshot_name_taken'],
  ['snapshot save ../up', 'usage_error'],
  ['snapshot save other nobody', 'unknown_node'],
  ['snapshot restore other --yes', 'snapshot_not_found'],
  ['snapshot restore base nobody --yes', 'usage_error'],
  ['snapshot delete other --yes', 'snapshot_not_found'],
  ['disk delete-snapshot meta /data paddock-snapshot-base --yes', 'disk_snapshot_in_use'],
])('%s is refused with %s', async (line, reason) => {
  const cli = await savedLab();
  expect([await reasonOf(cli, line), cli.host.effects]).toEqual([reason, []]);
});

it('purge does not warn about the snapshots that it deletes', async () => {
  const cli = await savedLab();
  await succeed(cli, 'purge --yes');
  expect(cli.ports.seen.filter(({ kind }) => kind === 'warning')).toEqual([]);
});

it.each([
  ['recreate node-1', 'node-1'],
  ['recreate meta --delete-persistent', 'meta'],
])('after %s, the refused restore has no advice about disks', async (line, node) => {
  const cli = await savedLab();
  await succeed(cli, `${line} --yes`);
  const { reason, message, next } = (await cli.run(`snapshot restore base ${node} --yes`)).answer;
  expect([reason, next]).toEqual(['snapshot_unusable', ['paddock snapshot list']]);
  expect(message).not.toContain('disk');
});

it('the refused restore names the command that rewinds a persistent disk', async () => {
  const cli = await savedLab();
  await succeed(cli, 'recreate --yes');
  const { message, next } = (await cli.run('snapshot restore base --yes')).answer;
  expect(next).toEqual(['paddock disk list']);
  await succeed(cli, 'stop meta');
  await succeed(cli, `${/paddock disk restore .*/u.exec(message)[0]} --yes`);
  expect(cli.host.effects).toContain('restore paddock-snapshot-base');
});

it.each(['destroy node-1', 'recreate meta'])('%s names the snapshots that it makes unusable', async (line) => {
  const cli = await savedLab();
  expect(await promptOf(cli, line)).toContainEqual(expect.stringContaining('snapshot base'));
  await succeed(cli, `${line} --yes`);
  expect(cli.ports.seen).toContainEqual({
    kind: 'warning',
    node: null,
    warning: expect.objectContaining({ reason: 'snapshot_lost_nodes', snapshot: 'base' }),
  });
  expect((await succeed(cli, 'snapshot list')).snapshots[0].lostNodes).toEqual([line.split(' ')[1]]);
  expect(await reasonOf(cli, 'snapshot restore base --yes')).toBe('snapshot_unusable');
  await succeed(cli, 'snapshot delete base --yes');
  expect(savedData(cli)).toEqual([]);
});
