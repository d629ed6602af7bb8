import { expect, test } from 'vitest';
import { allResources } from '../../../../src/core/state/resources.ts';
import { destroy, purge } from '../../../../src/engine/lifecycle/destroy.ts';
import { restart, start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { oneNode, reasonsOf, startedLab, stateRequest, twoNodes, valueOf } from '../lab.ts';
import { modelLabHome } from '../../../fakes/model-paths.ts';

test('stop shuts down every VM, and start boots the same VMs again', async () => {
  const fixture = await startedLab(twoNodes);
  const uuids = [...fixture.host.vms.keys()];
  const stopped = valueOf(await stop(fixture.ports, stateRequest()));
  expect(stopped.nodes.map((node) => [node.name, node.action, node.state])).toEqual([
    ['meta', 'stopped', 'stopped'],
    ['node-1', 'stopped', 'stopped'],
  ]);
  expect(fixture.host.vms.size).toBe(0);
  const started = valueOf(await start(fixture.ports, stateRequest()));
  expect(started.nodes.map((node) => [node.action, node.ready])).toEqual([
    ['started', true],
    ['started', true],
  ]);
  expect([...fixture.host.vms.keys()].sort()).toEqual(uuids.sort());
});

test('restart stops and starts the same VMs, and starts one that is stopped', async () => {
  const fixture = await startedLab(twoNodes);
  const uuids = [...fixture.host.vms.keys()];
  valueOf(await stop(fixture.ports, stateRequest({ scope: ['node-1'] })));
  const restarted = valueOf(await restart(fixture.ports, stateRequest()));
  expect(restarted.nodes.map((node) => [node.action, node.state, node.ready])).toEqual([
    ['restarted', 'running', true],
    ['restarted', 'running', true],
  ]);
  expect(restarted.steps.map((step) => step.kind).filter((kind) => kind === 'stop_vm')).toHaveLength(2);
  expect([...fixture.host.vms.keys()].sort()).toEqual(uuids.sort());
});

test('restart stops nothing if the start would fail', async () => {
  const fixture = await startedLab(twoNodes);
  const before = new Map(fixture.host.vms);
  const [seed] = [...fixture.host.files.keys()].filter(
    (file) => file.includes('/nodes/meta-') && file.endsWith('seed.img'),
  );
  fixture.host.files.delete(seed ?? '');
  expect(reasonsOf(await restart(fixture.ports, stateRequest()))).not.toEqual([]);
  expect(fixture.host.vms).toEqual(before);
});

test('stop records a VM that already exited as stopped', async () => {
  const fixture = await startedLab(twoNodes);
  fixture.host.vms.clear();
  valueOf(await stop(fixture.ports, stateRequest({ scope: ['meta'] })));
  const vm = fixture.store.history.at(-1)?.nodes['meta']?.vm;
  expect(vm?.outputs['power']).toBe('stopped');
});

test('destroy removes the listed resources, retains persistent disks and moves the control role in the same commit', async () => {
  const fixture = await startedLab(twoNodes);
  const report = valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
  expect(report.nodes.map((node) => [node.name, node.state])).toEqual([['meta', 'destroyed']]);
  expect(report.retained.map((disk) => [disk.node, disk.path, disk.virtualSizeBytes])).toEqual([
    ['meta', '/data', 2 ** 30],
  ]);
  const disk = report.retained[0]?.file ?? '';
  expect(fixture.host.files.has(`${modelLabHome}/${disk}`)).toBe(true);
  expect([...fixture.host.files.keys()].filter((file) => file.includes('/nodes/meta-'))).toEqual([]);
  const history = fixture.store.history;
  const marked = history.findIndex((state) => state.nodes['meta']?.phase === 'destroyed');
  expect(history[marked - 1]?.lab?.control).toBe('meta');
  expect(history[marked]?.lab?.control).toBe('node-1');
});

test('destroying the last node removes the lab', async () => {
  const fixture = await startedLab(twoNodes);
  valueOf(await destroy(fixture.ports, stateRequest()));
  const last = fixture.store.history.at(-1);
  expect(last?.lab).toBeNull();
  expect(Object.values(last?.nodes ?? {}).map((node) => node.phase)).toEqual(['destroyed', 'destroyed']);
  expect(fixture.host.vms.size).toBe(0);
});

test('destroy keeps all resources of a node whose VM may still be running', async () => {
  const fixture = await startedLab(twoNodes);
  fixture.host.failing.set('stop meta', [
    { reason: 'stop_unconfirmed', node: 'meta', detail: 'its monitor is silent', remedy: 'force' },
  ]);
  fixture.host.effects.length = 0;
  const report = valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
  expect(report.failures.map((each) => each.failure.reason)).toEqual(['stop_unconfirmed']);
  expect(report.nodes.map((node) => [node.action, node.state])).toEqual([['failed', 'error']]);
  expect(fixture.host.effects).toEqual(['stop meta']);
  const record = fixture.store.history.at(-1)?.nodes['meta'];
  // Nothing was deleted, so the node can start again.
  expect(record?.phase).toBe('committed');
  expect(allResources(record).every((resource) => resource.state !== 'destroyed')).toBe(true);
  expect(valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] }))).status).toBe('complete');
});

test('removal stops at an unknown file and can be resumed', async () => {
  const fixture = await startedLab(twoNodes);
  const folder = fixture.store.history.at(-1)?.nodes['node-1']?.folder ?? '';
  const effect = `remove ${modelLabHome}/${folder}/node.json`;
  fixture.host.failing.set(effect, [{ reason: 'unknown_file', folder, names: ['notes.txt'], stays: 'folder' }]);
  const report = valueOf(await destroy(fixture.ports, stateRequest({ scope: ['node-1'] })));
  expect(report.failures.map((each) => [each.stage, each.failure.reason])).toEqual([
    ['remove_node_record', 'unknown_file'],
  ]);
  fixture.host.effects.length = 0;
  expect(valueOf(await destroy(fixture.ports, stateRequest({ scope: ['node-1'] }))).status).toBe('complete');
  expect(fixture.host.effects.filter((each) => each.includes('root.qcow2'))).toEqual([]);
});

test.each([
  [['notes.txt', 'waiting/mine'], /: notes\.txt, waiting\/mine$/u],
  [Array.from({ length: 13 }, (_, index) => `f${index}`), /: f0, .*, f9 and 3 more$/u],
])('purge lists the files that it leaves in the lab directory: %j', async (names, words) => {
  const fixture = await startedLab(oneNode);
  const home = { ...fixture.ports.home, listUnknownFiles: () => Promise.resolve(names) };
  expect(valueOf(await purge({ ...fixture.ports, home }, stateRequest())).status).toBe('complete');
  const notes = fixture.ports.seen.flatMap((event) => (event.kind === 'note' ? [event.text] : []));
  expect(notes).toEqual([expect.stringMatching(words)]);
});

test('purge removes nodes, retained disks, keys and state', async () => {
  const fixture = await startedLab(twoNodes);
  await destroy(fixture.ports, stateRequest({ scope: ['meta'] }));
  const report = valueOf(await purge(fixture.ports, stateRequest()));
  expect(report.status).toBe('complete');
  expect([...fixture.host.files.keys()]).toEqual([]);
  expect(fixture.host.effects.at(-1)).toBe('erase home');
  expect(fixture.store.history).toEqual([]);
});

test.each([
  ['erase home', null, 'erase_home'],
  [`remove ${modelLabHome}/`, 'meta', 'remove_retained_disk'],
])('purge reports a failure of %s', async (effect, node, stage) => {
  const fixture = await startedLab(twoNodes);
  const { retained } = valueOf(await destroy(fixture.ports, stateRequest()));
  const full = effect === 'erase home' ? effect : `${effect}${retained[0]?.file ?? ''}`;
  fixture.host.failing.set(full, [
    { reason: 'unknown_file', folder: `${modelLabHome}/keys`, names: ['mine'], stays: 'everything' },
  ]);
  const report = valueOf(await purge(fixture.ports, stateRequest()));
  expect(report.status).not.toBe('complete');
  expect(report.failures.map((each) => [each.node, each.stage, each.failure.reason])).toEqual([
    [node, stage, 'unknown_file'],
  ]);
  expect(report.steps.map((step) => step.node)).toEqual(['meta', null]);
});
