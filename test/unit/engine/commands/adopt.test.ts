import { describe, expect, test, vi } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { adopt } from '../../../../src/operations/inspect/adopt.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restoreDisk } from '../../../../src/operations/disk/disk.ts';
import { destroy, purge } from '../../../../src/engine/lifecycle/destroy.ts';
import { recover } from '../../../../src/operations/inspect/recover.ts';
import { readBestEffortState } from '../../../../src/engine/inspect/state.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { injectFault } from '../../../../src/operations/fault/faults.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import {
  bringUp,
  lab,
  lastState,
  oneNode,
  reasonsOf,
  startedLab,
  stateRequest,
  twoNodes,
  upRequest,
  valueOf,
} from '../lab.ts';
import { withDocuments } from '../with-documents.ts';
import { withProcesses } from '../../../fakes/with-processes.ts';

const guarded = oneNode.replace(
  'nodename: meta',
  'nodename: meta\n      vm_protect: true\n      vm_ports: ["8080:80"]',
);
const { signal } = new AbortController();
const yes = { yes: true, dryRun: false, signal };

test('rebuilt state has the applied specs, so the next up does nothing', async () => {
  const made = await startedLab(guarded);
  const before = lastState(made)?.lab;
  const fixture = withDocuments(made, []);
  const report = valueOf(await adopt(fixture.ports, yes));
  expect(report.adopted).toMatchObject([{ name: 'meta', protect: true, agreedOnFile: true }]);
  expect(lastState(fixture)?.lab?.applied).toEqual(before?.applied);
  expect(lastState(fixture)?.lab?.control).toBe(before?.control);
  expect(reasonsOf(await destroy(fixture.ports, stateRequest()))).toEqual(['node_protected']);
});

test('a damaged disk is not reformatted after the record of its injected errors was lost', async () => {
  const made = await startedLab(oneNode);
  valueOf(await injectFault(made.ports, { kind: 'disk_errors', disk: '/data' }, stateRequest()));
  const fixture = withDocuments(made, []);
  valueOf(await adopt(fixture.ports, yes));
  fixture.host.damaged.add('data');
  fixture.host.guests.clear();
  const { nodes } = valueOf(await converge(fixture.ports, upRequest(oneNode, { resetCorruptDisks: true })));
  expect(nodes[0].warnings.map(({ reason }) => reason)).toContain('disk_not_reformatted');
  expect(fixture.host.effects).not.toContain('script reset-disk meta');
});

const forwardSources = {
  'the VM and the history': (made) => withDocuments(made, []),
  'the VM alone': (made) => withDocuments({ ...made, store: createMemoryStore() }, []),
  'the history alone': (made) => {
    const fixture = withDocuments(made, []);
    const listForwards = () => Promise.resolve(fail(failure('usage_error', { problem: 'no reply' })));
    return { ...fixture, ports: { ...fixture.ports, hypervisor: { ...fixture.ports.hypervisor, listForwards } } };
  },
};

describe.each(Object.entries(forwardSources))('a forward that is adopted from %s', (_source, loseState) => {
  test.each([
    ['keep', guarded, [8080]],
    ['remove', oneNode, []],
  ])('belongs to the node, so up can %s it', async (_action, manifest, expected) => {
    const made = await startedLab(guarded.replace('8080', '9090'));
    await bringUp(made, guarded);
    const fixture = loseState(made);
    valueOf(await adopt(fixture.ports, yes));
    await bringUp(fixture, manifest);
    expect([...fixture.host.vms.values()].map(({ ports }) => ports.slice(1))).toEqual([expected]);
  });
});

test('a node without history is adopted with its original spec and a notice', async () => {
  const made = await startedLab(guarded);
  const fixture = withDocuments({ ...made, store: createMemoryStore() }, []);
  const { adopted } = valueOf(await adopt(fixture.ports, { ...yes, dryRun: true }));
  expect(adopted).toMatchObject([{ name: 'meta', protect: false, agreedOnFile: false }]);
  expect([fixture.store.history, fixture.host.effects]).toEqual([[], []]);
});

test('adoption restores disk protection that was lost with the latest commits', async () => {
  const made = await startedLab(guarded);
  const before = lastState(made)?.lab;
  const unapplied = made.store.history.findLast(({ lab: labRecord }) => labRecord?.applied['meta'] === undefined);
  const fixture = withDocuments(made, [unapplied]);
  const rebuilt = [];
  const damage = failure('state_damaged', { file: '/h/state/0000000099.json', problem: 'is empty', lastGood: null });
  Object.assign(fixture.store, {
    read: () => Promise.resolve(fail(damage)),
    readLastGood: () => Promise.resolve(ok({ ...unapplied, fence: { ...unapplied.fence, owner: null } })),
    rebuild: (next) => Promise.resolve(ok((rebuilt.push(next), next))),
  });
  valueOf(await adopt(fixture.ports, yes));
  expect(rebuilt[0]?.lab?.applied).toEqual(before?.applied);
});

test('adopt does nothing when it cannot prompt', async () => {
  const made = await startedLab(oneNode);
  const fixture = withDocuments(made, [], { kind: 'no_terminal' });
  expect(reasonsOf(await adopt(fixture.ports, { ...yes, yes: false }))).toEqual(['confirmation_required']);
  expect(fixture.store.history).toEqual([]);
});

/** A one-node lab whose state was rolled back to before a recreate. */
async function rolledBack() {
  const made = await startedLab(oneNode);
  const kept = [...made.store.history];
  valueOf(await destroy(made.ports, stateRequest()));
  await bringUp(made, twoNodes);
  return withDocuments(made, kept);
}

test('outdated state cannot start, destroy or replace a newer instance', async () => {
  const fixture = await rolledBack();
  const before = [...fixture.store.history];
  const results = [
    await destroy(fixture.ports, stateRequest()),
    await destroy(fixture.ports, stateRequest({ scope: ['meta'] })),
    await start(fixture.ports, stateRequest()),
    await converge(fixture.ports, upRequest(twoNodes)),
    await converge(fixture.ports, upRequest(twoNodes, { command: 'recreate' })),
  ];
  expect(results.map(reasonsOf)).toEqual(results.map(() => ['unregistered_nodes']));
  expect([fixture.store.history, fixture.host.effects]).toEqual([before, []]);
});

test('a newer instance can be reached and stopped despite outdated state', async () => {
  const fixture = await rolledBack();
  const usable = valueOf(await readBestEffortState(fixture.ports));
  expect(usable.fromDirectories).toEqual(['meta', 'node-1']);
  expect(usable.note).toContain('the state does not list meta, node-1');
  const before = [...fixture.store.history];
  expect(valueOf(await stop(fixture.ports, stateRequest({ scope: ['node-1'] })))).toMatchObject({ status: 'complete' });
  expect([fixture.store.history, fixture.host.effects]).toEqual([before, ['stop node-1']]);
});

test('state from another lab directory is rejected, but local VMs can be stopped', async () => {
  const other = lab();
  const otherPorts = modelPorts(other.host, { store: other.store, firstIdentifier: 9000 });
  await bringUp({ ...other, ports: otherPorts }, oneNode);
  const made = await startedLab(twoNodes);
  const fixture = withDocuments(made, other.store.history);
  const before = [...fixture.store.history];
  const refused = [
    await converge(fixture.ports, upRequest(twoNodes)),
    await start(fixture.ports, stateRequest()),
    await destroy(fixture.ports, stateRequest({ scope: ['meta'] })),
  ];
  expect(refused.map(reasonsOf)).toEqual(refused.map(() => ['unregistered_nodes']));
  const shown = valueOf(await status(fixture.ports, { scope: null }));
  expect(shown.note).toContain('the state belongs to lab');
  expect(shown.nodes.map(({ name, observed }) => [name, observed])).toEqual([
    ['meta', 'running'],
    ['node-1', 'running'],
  ]);
  expect(valueOf(await stop(fixture.ports, stateRequest()))).toMatchObject({ status: 'complete' });
  expect([fixture.store.history, fixture.host.vms.size]).toEqual([before, 0]);
  valueOf(await adopt(fixture.ports, yes));
  expect(Object.keys(lastState(fixture)?.nodes ?? {})).toEqual(['meta', 'node-1']);
});

test('state from another lab with the same node names is rejected and can be replaced', async () => {
  const made = await startedLab(twoNodes);
  const own = lastState(made)?.lab?.id ?? '';
  const id = '0d0d0d0d-0000-4000-8000-000000000000';
  const text = JSON.stringify(made.store.history).replaceAll(own, id);
  const fixture = withDocuments(made, JSON.parse(text));
  const before = [...fixture.store.history];
  const refused = [
    await converge(fixture.ports, upRequest(twoNodes)),
    await start(fixture.ports, stateRequest()),
    await destroy(fixture.ports, stateRequest()),
    await purge(fixture.ports, stateRequest()),
    await recover(fixture.ports, { dryRun: false, accept: false, scope: null, yes: false, signal }),
    await restoreDisk(fixture.ports, { node: 'meta', path: '/data', snapshot: 'x', yes: true, signal }),
  ];
  expect(refused).toMatchObject(
    refused.map(() => ({ failures: [{ reason: 'unregistered_nodes', stateLabId: id, found: [{}, {}] }] })),
  );
  const shown = valueOf(await status(fixture.ports, { scope: null }));
  expect(shown).toMatchObject({ deployment: { id: own, createdAt: null }, unregistered: [{}, {}] });
  expect(shown.note).toContain(`the state belongs to lab ${id}`);
  expect(valueOf(await stop(fixture.ports, stateRequest({ scope: ['node-1'] })))).toMatchObject({ status: 'complete' });
  expect(fixture.store.history).toEqual(before);
  const { adopted } = valueOf(await adopt(fixture.ports, yes));
  expect(adopted.map(({ name }) => name)).toEqual(['meta', 'node-1']);
  expect(lastState(fixture)?.lab?.id).toBe(own);
  valueOf(await start(fixture.ports, stateRequest({ scope: ['meta'] })));
});

test('a single mismatched node.json does not mark the state as foreign', async () => {
  const made = await startedLab(twoNodes);
  const own = lastState(made)?.lab?.id ?? '';
  const [file = ''] = [...made.host.files.keys()].filter((each) => each.endsWith('/node.json'));
  made.host.files.set(file, (made.host.files.get(file) ?? '').replace(own, '0d0d0d0d-0000-4000-8000-000000000000'));
  valueOf(await stop(made.ports, stateRequest({ scope: ['node-1'] })));
  expect(lastState(made)?.lab?.id).toBe(own);
});

test('rebuilt state dates from its oldest node, and a read-only reconstruction shows no age', async () => {
  const made = await startedLab(twoNodes);
  const fixture = withDocuments(made, []);
  const later = {
    ...fixture.ports,
    clock: { ...fixture.ports.clock, now: () => '2031-05-05T00:00:00.000Z' },
  };
  const unread = failure('state_newer_schema', { file: '/h/state/0000000099.json', writtenBy: '9.9.9' });
  const read = vi.spyOn(fixture.store, 'read').mockResolvedValue(fail(unread));
  const shown = valueOf(await status(later, { scope: null }));
  expect(shown).toMatchObject({ deployment: { createdAt: null }, unregistered: [] });
  expect(shown.nodes.map(({ name }) => name)).toEqual(['meta', 'node-1']);
  read.mockRestore();
  valueOf(await adopt(later, yes));
  expect(lastState(fixture)?.lab?.createdAt).toBe(lastState(made)?.nodes['meta']?.createdAt);
});

test('a VM without a node directory is reported and blocks other changes', async () => {
  const made = await startedLab(oneNode);
  const [uuid = ''] = made.host.vms.keys();
  for (const file of [...made.host.files.keys()]) if (file.includes('/nodes/')) made.host.files.delete(file);
  const fixture = withDocuments(made, []);
  const disk = JSON.stringify({ filename: fixture.ports.layout.absolute('nodes/meta-1/root.qcow2') });
  const argv = ['/usr/bin/qemu-system-x86_64', '-name', 'meta', '-uuid', uuid, '-blockdev', disk];
  const seen = { kind: 'present', identity: fixture.ports.processes.self(), argv };
  const ports = withProcesses(fixture.ports, { findByArguments: () => [seen] });
  expect(valueOf(await status(ports, { scope: null })).unregistered).toMatchObject([
    { folder: null, made: { name: 'meta', uuid }, pids: [seen.identity.pid] },
  ]);
  const refused = [await converge(ports, upRequest(oneNode)), await destroy(ports, stateRequest())];
  expect(refused.map(reasonsOf)).toEqual([['unregistered_nodes'], ['unregistered_nodes']]);
  const { adopted, retained, leftAlone } = valueOf(await adopt(ports, yes));
  expect(adopted).toEqual([]);
  // Its creation is in the history, although its directory is gone.
  expect(retained).toMatchObject([{ node: 'meta', disk: 'data' }]);
  expect(leftAlone.map(({ problem }) => problem)).toEqual([
    expect.stringContaining('its node directory is missing. Restore the directory'),
  ]);
  expect(reasonsOf(await converge(ports, upRequest(oneNode)))).toEqual(['unregistered_nodes']);
});

test('a node with unknown VM status is not adopted as stopped', async () => {
  const made = await startedLab(oneNode);
  const fixture = withDocuments(made, []);
  const detail = 'no process, but the root disk is locked';
  const unseen = {
    kind: 'unknown',
    why: 'conflicting_evidence',
    qmp: 'no_listener',
    process: 'not_asked',
    detail,
  };
  const hypervisor = { ...fixture.ports.hypervisor, observe: () => Promise.resolve(unseen) };
  const { adopted, leftAlone } = valueOf(await adopt({ ...fixture.ports, hypervisor }, yes));
  expect([adopted, leftAlone]).toMatchObject([
    [],
    [{ problem: `cannot determine whether its VM is running: ${detail}` }],
  ]);
  expect(lastState(fixture)?.nodes ?? {}).toEqual({});
});

test('rebuilt state keeps a disk that was marked persistent after its creation', async () => {
  const made = lab();
  const nonPersistent = oneNode.replace(', persistent: true', '');
  expect(nonPersistent).not.toBe(oneNode);
  await bringUp(made, nonPersistent);
  await bringUp(made, oneNode);
  const fixture = withDocuments(made, []);
  valueOf(await adopt(fixture.ports, yes));
  valueOf(await destroy(fixture.ports, stateRequest()));
  expect(lastState(fixture)?.retained).toMatchObject([{ node: 'meta', disk: 'data' }]);
});

test('an orphaned retained disk is reported and is never replaced by an empty disk', async () => {
  const made = await startedLab(oneNode);
  valueOf(await destroy(made.ports, stateRequest()));
  const fixture = withDocuments(made, []);
  const [disk] = valueOf(await status(fixture.ports, { scope: null })).unregisteredDisks;
  expect(disk?.of).toEqual({ node: 'meta', disk: 'data' });
  expect(reasonsOf(await converge(fixture.ports, upRequest(oneNode)))).toEqual(['unregistered_disks']);
  expect(valueOf(await adopt(fixture.ports, yes)).retained).toMatchObject([{ node: 'meta', disk: 'data' }]);
  valueOf(await converge(fixture.ports, upRequest(oneNode)));
  expect(lastState(fixture)?.nodes['meta']?.disks[0]?.file).toBe(disk?.file);
});

test('an adopted retained disk keeps its requested spec and matches its original manifest', async () => {
  const disk = '{ path: /my-data, size: 1GiB, fs: ext4, persistent: true }';
  const manifest = oneNode.replace(/vm_disks: \[.*\]/u, `vm_disks: [${disk}]`);
  expect(manifest).toContain(disk);
  const made = await startedLab(manifest);
  valueOf(await destroy(made.ports, stateRequest()));
  const fixture = withDocuments(made, []);
  valueOf(await adopt(fixture.ports, yes));
  const kept = lastState(made)?.retained.map((each) => ({ ...each, retainedAt: expect.any(String) }));
  expect(lastState(fixture)?.retained).toEqual(kept);
  valueOf(await converge(fixture.ports, upRequest(manifest)));
  expect(lastState(fixture)?.retained).toEqual([]);
});
