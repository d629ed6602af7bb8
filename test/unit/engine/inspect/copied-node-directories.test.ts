import { expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { adopt } from '../../../../src/operations/inspect/adopt.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { readBestEffortState } from '../../../../src/engine/inspect/state.ts';
import { runLifecycleCommand } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { modelCli } from '../../cli/model-cli.ts';
import { oneNode, reasonsOf, startedLab, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';

const { signal } = new AbortController();
const yes = { yes: true, dryRun: false, signal };

/** The directory of meta, relative to the lab directory. */
function directoryOf(fixture) {
  const file = [...fixture.host.files.keys()].find((name) => /\/nodes\/meta-[^/]*\/node\.json$/u.test(name)) ?? '';
  return file.slice(`${fixture.ports.layout.home}/`.length, -'/node.json'.length);
}

/** Copies or moves every file of a directory. */
function copyDirectory(fixture, [from, to], how = 'copy') {
  for (const [name, content] of [...fixture.host.files]) {
    const inside = fixture.ports.layout.absolute(`${from}/`);
    if (!name.startsWith(inside)) continue;
    fixture.host.files.set(fixture.ports.layout.absolute(`${to}/${name.slice(inside.length)}`), content);
    if (how === 'rename') fixture.host.files.delete(name);
  }
  fixture.host.effects.length = 0;
}

function withoutState({ host }) {
  const store = createMemoryStore();
  return { host, store, ports: modelPorts(host, { store, firstIdentifier: 500 }) };
}

/** The error from an attempt to destroy all nodes. */
async function refusal(fixture) {
  const refused = await destroy(fixture.ports, stateRequest());
  const [failed] = refused.ok ? [] : refused.failures;
  return describeFailure(failed);
}

test('a copied node directory is reported, is never adopted, and the only advice is to remove it', async () => {
  const fixture = await startedLab(oneNode);
  const folder = directoryOf(fixture);
  copyDirectory(fixture, [folder, 'nodes/y']);
  const { message, next } = await refusal(fixture);
  expect(message).toContain(
    `nodes/y (it is a copy of ${folder}, the directory of node meta. Move the copy out of the lab directory)`,
  );
  expect(message).not.toMatch(/adopt|stop meta/u);
  expect(next).toEqual([['status']]);
  const report = valueOf(await adopt(fixture.ports, yes));
  expect(report.adopted).toEqual([]);
  expect(report.leftAlone).toMatchObject([{ path: 'nodes/y', problem: expect.stringContaining('Move the copy') }]);
  expect(valueOf(await status(fixture.ports, { scope: null })).unregistered).toMatchObject([
    { folder: 'nodes/y', misplaced: { kind: 'copy', of: folder } },
  ]);
  for (const name of fixture.host.files.keys()) if (name.includes('/nodes/y/')) fixture.host.files.delete(name);
  expect((await converge(fixture.ports, upRequest(oneNode))).ok).toBe(true);
});

test('without state, the correctly named directory is adopted and its copy is ignored', async () => {
  const made = await startedLab(twoNodes);
  const folder = directoryOf(made);
  copyDirectory(made, [folder, 'nodes/a-copy']);
  const fixture = withoutState(made);
  expect(valueOf(await readBestEffortState(fixture.ports)).fromDirectories).toEqual(['meta', 'node-1']);
  const refused = await refusal(fixture);
  expect(refused.next).toEqual([['recover', '--adopt'], ['status']]);
  const report = valueOf(await adopt(fixture.ports, yes));
  expect(report.adopted).toMatchObject([{ folder }, { name: 'node-1' }]);
  expect(report.leftAlone.map(({ path }) => path)).toEqual(['nodes/a-copy']);
  expect(fixture.store.history.at(-1)?.nodes['meta']).toMatchObject({ folder, phase: 'committed' });
  expect((await refusal(fixture)).next).toEqual([['status']]);
});

test('the advice for a renamed node directory is to restore its name', async () => {
  const fixture = await startedLab(oneNode);
  const folder = directoryOf(fixture);
  copyDirectory(fixture, [folder, 'nodes/y'], 'rename');
  const { message, next } = await refusal(fixture);
  expect(message).toContain(`nodes/y (it is the renamed directory of node meta. Rename it to ${folder})`);
  expect(next).toEqual([['status']]);
  expect(valueOf(await adopt(fixture.ports, yes)).adopted).toEqual([]);
  copyDirectory(fixture, ['nodes/y', folder], 'rename');
  expect((await converge(fixture.ports, upRequest(oneNode))).ok).toBe(true);
});

test('two misnamed directories of one node are both reported, and neither is adopted', async () => {
  const made = await startedLab(oneNode);
  const folder = directoryOf(made);
  copyDirectory(made, [folder, 'nodes/x']);
  copyDirectory(made, [folder, 'nodes/y'], 'rename');
  const report = valueOf(await adopt(withoutState(made).ports, yes));
  expect(report.adopted).toEqual([]);
  const problem = expect.stringContaining(`Rename it to ${folder}`);
  expect(report.leftAlone).toEqual(
    expect.arrayContaining([
      { path: 'nodes/x', problem },
      { path: 'nodes/y', problem },
    ]),
  );
});

test('without state, a renamed node directory is adopted only after its name is restored', async () => {
  const made = await startedLab(oneNode);
  const folder = directoryOf(made);
  copyDirectory(made, [folder, 'nodes/zz'], 'rename');
  const fixture = withoutState(made);
  const { message, next } = await refusal(fixture);
  expect(message).toContain(`nodes/zz (it is the renamed directory of node meta. Rename it`);
  expect(next).toEqual([['status']]);
  const report = valueOf(await adopt(fixture.ports, yes));
  expect(report.adopted).toEqual([]);
  expect(report.leftAlone).toContainEqual({
    path: 'nodes/zz',
    problem: expect.stringContaining(`Rename it to ${folder}`),
  });
  copyDirectory(fixture, ['nodes/zz', folder], 'rename');
  expect(valueOf(await adopt(fixture.ports, yes)).adopted).toMatchObject([{ name: 'meta', folder }]);
});

test('a copied directory of a destroyed node does not count as a node', async () => {
  const fixture = await startedLab(oneNode);
  const folder = directoryOf(fixture);
  copyDirectory(fixture, [folder, 'nodes/y']);
  const before = new Map([...fixture.host.files].filter(([name]) => name.includes('/nodes/y/')));
  for (const name of before.keys()) fixture.host.files.delete(name);
  valueOf(await destroy(fixture.ports, stateRequest()));
  for (const [name, content] of before) fixture.host.files.set(name, content);
  const refused = await converge(fixture.ports, upRequest(oneNode));
  expect(reasonsOf(refused)).toEqual(['unregistered_nodes']);
  expect(refused.ok ? [] : refused.failures.map((each) => describeFailure(each).message)).toEqual([
    expect.stringContaining('Move the copy out of the lab directory'),
  ]);
  expect(valueOf(await adopt(fixture.ports, yes)).adopted).toEqual([]);
});

test.each([
  { how: 'copy', scope: null, force: false },
  { how: 'copy', scope: ['meta'], force: false },
  { how: 'copy', scope: ['meta'], force: true },
  { how: 'rename', scope: ['meta'], force: true },
])('a known node whose directory has a $how can be stopped ($scope, force $force)', async (each) => {
  const fixture = await startedLab(oneNode);
  copyDirectory(fixture, [directoryOf(fixture), 'nodes/y'], each.how);
  const stop = {
    command: 'stop',
    request: stateRequest({ scope: each.scope, force: each.force }),
    confirm: null,
  };
  const stopped = valueOf(await runLifecycleCommand(fixture.ports, stop));
  expect(stopped.status).toBe('complete');
  expect(stopped.steps).toMatchObject([{ node: 'meta', kind: 'stop_vm', state: 'complete' }]);
  expect(fixture.ports.hypervisor.listVms()).toEqual([]);
  expect(reasonsOf(await destroy(fixture.ports, stateRequest()))).toEqual(['unregistered_nodes']);
});

test('recover --adopt adopts the other nodes, and fails as long as a renamed directory is left out', async () => {
  const made = await startedLab(twoNodes);
  const folder = directoryOf(made);
  copyDirectory(made, [folder, 'nodes/zz'], 'rename');
  const cli = modelCli(withoutState(made));
  expect(await cli.run('recover --adopt --yes')).toMatchObject({
    exit: 5,
    answer: { reason: 'not_adopted', left: 'known', message: expect.stringContaining(`Rename it to ${folder}`) },
  });
  expect(Object.keys(cli.state().nodes)).toEqual(['node-1']);
  copyDirectory(cli, ['nodes/zz', folder], 'rename');
  expect(await cli.run('recover --adopt --yes')).toMatchObject({ exit: 0 });
  expect(Object.keys(cli.state().nodes).toSorted()).toEqual(['meta', 'node-1']);
});
