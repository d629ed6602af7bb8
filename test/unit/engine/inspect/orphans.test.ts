import { expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { destroy, purge } from '../../../../src/engine/lifecycle/destroy.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { listLabVms } from '../../../../src/engine/inspect/orphans.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { lab, oneNode, reasonsOf, startedLab, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';
import { withProcesses } from '../../../fakes/with-processes.ts';
import { modelLabHome } from '../../../fakes/model-paths.ts';

async function labWithoutState() {
  const fixture = await startedLab(oneNode);
  const store = createMemoryStore();
  return { host: fixture.host, store, ports: modelPorts(fixture.host, { store }) };
}

test('an orphaned node with a damaged node.json is identified by its directory name', async () => {
  const fixture = await labWithoutState();
  for (const file of fixture.host.files.keys())
    if (file.endsWith('/node.json')) fixture.host.files.set(file, '{"format": 1,');
  const results = [
    await converge(fixture.ports, upRequest(twoNodes)),
    await destroy(fixture.ports, stateRequest()),
    await purge(fixture.ports, stateRequest()),
  ];
  expect(results.map(reasonsOf)).toEqual(results.map(() => ['unregistered_nodes']));
  expect([fixture.host.effects, fixture.store.history]).toEqual([[], []]);
  const [failed] = results[0]?.ok === false ? results[0].failures : [];
  expect(describeFailure(failed)).toMatchObject({ next: [['status']] });
});

test('an orphaned VM can be stopped, and only the operation is recorded', async () => {
  const fixture = await labWithoutState();
  const filed = [];
  const archive = fixture.store.archive.bind(fixture.store);
  fixture.store.archive = (operation, options) => {
    filed.push(`${operation.command} ${operation.status} after ${fixture.host.effects.length} effects`);
    return archive(operation, options);
  };
  expect(valueOf(await stop(fixture.ports, stateRequest()))).toMatchObject({ status: 'complete' });
  expect([fixture.host.effects, fixture.host.vms.size]).toEqual([['stop meta'], 0]);
  expect(filed).toEqual(['stop open after 0 effects', 'stop complete after 1 effects']);
  expect([fixture.store.history, fixture.store.archived.map(({ command }) => command)]).toEqual([[], ['stop']]);
  const again = valueOf(await stop(fixture.ports, stateRequest()));
  expect(again.nodes).toMatchObject([{ name: 'meta', action: 'none', state: 'stopped' }]);
});

test('the error and status show the node, its directory and its process', async () => {
  const fixture = await labWithoutState();
  const [uuid = ''] = fixture.host.vms.keys();
  const identity = fixture.ports.processes.self();
  const disk = JSON.stringify({ filename: fixture.ports.layout.absolute(`nodes/meta-${uuid.slice(0, 8)}/root.qcow2`) });
  const argv = ['qemu-system-x86_64', '-name', 'meta', '-uuid', uuid, '-blockdev', disk];
  const processes = {
    ...fixture.ports.processes,
    findByArguments: (words) => (words.join(' ') === '-uuid' ? [{ kind: 'present', identity, argv }] : []),
  };
  const ports = withProcesses(fixture.ports, processes);
  const refused = await converge(ports, upRequest(oneNode));
  const [failed] = refused.ok ? [] : refused.failures;
  const { message } = describeFailure(failed);
  for (const word of [`nodes/meta-${uuid.slice(0, 8)}`, uuid, `pid ${identity.pid}`]) {
    expect(message).toContain(word);
  }
  expect(valueOf(await status(ports, { scope: null })).unregistered).toMatchObject([
    { made: { name: 'meta', uuid }, pids: [identity.pid] },
  ]);
});

test.each([
  ['/', '/home/u/lab/nodes/meta-1/root.qcow2', []],
  ['/', '/nodes/lab/nodes/meta-1/root.qcow2', []],
  ['/lab', '/home/u/lab/nodes/meta-1/root.qcow2', []],
  ['/', '/nodes/meta-1/root.qcow2', ['meta']],
  ['/home/"u', '/home/"u/nodes/meta-1/root.qcow2', ['meta']],
])('for the lab directory %s, a VM on %s is detected as %j', (home, filename, names) => {
  const { ports } = lab();
  const layout = { ...ports.layout, home, absolute: (relative) => `${home === '/' ? '' : home}/${relative}` };
  const disk = JSON.stringify({ driver: 'qcow2', file: { driver: 'file', filename } });
  const argv = ['qemu-system-x86_64', '-name', 'meta', '-uuid', 'a-uuid', '-blockdev', disk];
  const seen = { kind: 'present', identity: ports.processes.self(), argv };
  const found = listLabVms(withProcesses({ ...ports, layout }, { findByArguments: () => [seen] }));
  expect(found.map(({ name }) => name)).toEqual(names);
});

/** A process table that lists the only VM of the lab under this name. */
function withVmSeen(fixture, name = 'meta') {
  const [vm] = fixture.host.vms;
  const [uuid, { identity }] = vm;
  const disk = JSON.stringify({
    filename: fixture.ports.layout.absolute(`nodes/${name}-${uuid.slice(0, 8)}/root.qcow2`),
  });
  const argv = ['qemu-system-x86_64', '-name', name, '-uuid', uuid, '-blockdev', disk];
  const seen = { kind: 'present', identity, argv };
  return withProcesses(fixture.ports, { findByArguments: () => [seen] });
}

test('a VM with an unreadable node.json is matched to its directory and can be stopped by name', async () => {
  const fixture = await labWithoutState();
  for (const file of fixture.host.files.keys())
    if (file.endsWith('/node.json')) fixture.host.files.set(file, '{"format": 1,');
  const ports = withVmSeen(fixture);
  const [uuid = ''] = fixture.host.vms.keys();
  const folder = `nodes/meta-${uuid.slice(0, 8)}`;
  expect(valueOf(await status(ports, { scope: null })).unregistered).toMatchObject([
    { folder, made: { name: 'meta', uuid, deploymentId: null } },
  ]);
  const refused = await converge(ports, upRequest(oneNode));
  const [failed] = refused.ok ? [] : refused.failures;
  const { message, next } = describeFailure(failed);
  expect([message, next]).toEqual([
    expect.stringMatching(/^nodes\/meta-.*, its node\.json is unreadable\).*stop meta in this lab$/u),
    [['status']],
  ]);
  expect(message).not.toContain('without a directory');
  expect(reasonsOf(await stop(ports, stateRequest({ scope: ['meta', 'node-9'] })))).toEqual(['unknown_node']);
  const stopped = valueOf(await stop(ports, stateRequest({ scope: ['meta'] })));
  expect(stopped).toMatchObject({ status: 'complete', nodes: [{ name: 'meta', action: 'stopped' }] });
  expect([fixture.host.effects, fixture.host.vms.size, fixture.store.history]).toEqual([['stop meta'], 0, []]);
});

test('stopping all known nodes reports an orphaned VM that is still running', async () => {
  const fixture = await startedLab(oneNode);
  const seen = withVmSeen(fixture)
    .processes.findByArguments([])
    .map((each) => ({
      ...each,
      argv: each.argv.map((word, at, all) => {
        if (all[at - 1] === '-name') return 'ghost';
        return all[at - 1] === '-uuid' ? '99999999-0000-4000-8000-000000000000' : word;
      }),
    }));
  const ports = withProcesses(fixture.ports, { findByArguments: () => seen });
  fixture.ports.seen.length = 0;
  expect(valueOf(await stop(ports, stateRequest()))).toMatchObject({ operationId: expect.any(String) });
  expect(fixture.ports.seen.filter(({ kind }) => kind === 'warning')).toMatchObject([
    {
      node: 'ghost',
      warning: { reason: 'vm_not_in_state', node: 'ghost' },
    },
  ]);
});

test('without a lab, destroy and purge do nothing, and start and stop report the missing lab', async () => {
  const { ports, store } = lab();
  for (const act of [destroy, purge]) {
    expect(valueOf(await act(ports, stateRequest()))).toMatchObject({ operationId: null, status: 'complete' });
  }
  expect(reasonsOf(await destroy(ports, stateRequest({ scope: ['meta'] })))).toEqual(['unknown_node']);
  for (const act of [start, stop]) expect(reasonsOf(await act(ports, stateRequest()))).toEqual(['no_deployment']);
  expect(store.history).toEqual([]);
});

test('purge checks for blockers before stopping anything', async () => {
  const fixture = await startedLab(twoNodes);
  fixture.host.failing.set('check home', [
    { reason: 'unknown_file', folder: `${modelLabHome}/keys`, names: ['mine'], stays: 'everything' },
  ]);
  expect(reasonsOf(await purge(fixture.ports, stateRequest()))).toEqual(['unknown_file']);
  expect([fixture.host.effects, fixture.host.vms.size]).toEqual([[], 2]);
});
