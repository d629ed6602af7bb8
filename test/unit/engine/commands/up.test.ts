import { expect, test } from 'vitest';
import { allResources } from '../../../../src/core/state/resources.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { start } from '../../../../src/engine/lifecycle/lifecycle.ts';
import {
  bringUp,
  lab,
  oneNode,
  reasonsOf,
  startedLab,
  stateRequest,
  stoppedLab,
  twoNodes,
  upRequest,
  valueOf,
} from '../lab.ts';

test('up creates, starts and waits for two nodes, committing each step before its effect', async () => {
  const fixture = lab();
  const report = await bringUp(fixture, twoNodes);
  expect(report.status).toBe('complete');
  expect(report.nodes.map((node) => [node.name, node.action, node.state, node.ready])).toEqual([
    ['meta', 'created', 'running', true],
    ['node-1', 'created', 'running', true],
  ]);
  expect(fixture.host.vms.size).toBe(2);
  const last = fixture.store.history.at(-1);
  expect(last?.operation).toBeNull();
  expect(last?.fence.owner).toBeNull();
  expect(Object.keys(last?.lab?.applied ?? {})).toEqual(['meta', 'node-1']);
  expect(fixture.store.archived.map((operation) => operation.status)).toEqual(['complete']);
});

test('a second run does nothing: no commit, no effect', async () => {
  const fixture = await startedLab(twoNodes);
  const commits = fixture.store.history.length;
  const effects = fixture.host.effects.length;
  const again = await bringUp(fixture, twoNodes);
  expect(again.operationId).toBeNull();
  expect(again.nodes.map((node) => [node.action, node.ready])).toEqual([
    ['none', true],
    ['none', true],
  ]);
  expect(fixture.store.history).toHaveLength(commits);
  expect(fixture.host.effects).toHaveLength(effects);
});

test('a step is stored as running before the backend is called, and a failure keeps known results', async () => {
  const fixture = lab();
  const command = {
    name: 'qemu-system-x86_64',
    argv: ['-uuid', 'x'],
    exitStatus: 1,
    signal: null,
    timedOut: false,
    stderr: 'no such device',
  };
  fixture.host.failing.set('launch meta', [{ reason: 'qemu_exited', node: 'meta', command }]);
  const report = await bringUp(fixture, oneNode);
  expect(report.status).toBe('error');
  expect(report.failures.map((each) => [each.node, each.stage, each.failure.reason])).toEqual([
    ['meta', 'start_vm', 'qemu_exited'],
  ]);
  const vmStates = fixture.store.history.map((state) => state.nodes['meta']?.vm.state);
  expect([...new Set(vmStates)]).toEqual([undefined, 'pending', 'running', 'error']);
  const meta = fixture.store.history.at(-1)?.nodes['meta'];
  expect(meta?.vm.error?.command).toEqual(command);
  expect(meta?.rootDisk.outputs).toEqual({ virtualSizeBytes: 2 ** 30 });
  expect(meta?.guestSetup.state).toBe('pending');
  expect(report.steps.at(-1)).toEqual({ node: 'meta', kind: 'set_up_guest', state: 'pending' });
});

test('a failed creation resumes with the same UUID and skips existing resources', async () => {
  const fixture = lab();
  fixture.host.failing.set('launch meta', [{ reason: 'accelerator_unavailable', accelerator: 'tcg', detail: 'x' }]);
  await bringUp(fixture, oneNode);
  const uuid = fixture.store.history.at(-1)?.nodes['meta']?.uuid;
  fixture.host.effects.length = 0;
  const report = await bringUp(fixture, oneNode);
  expect(report.status).toBe('complete');
  expect(fixture.store.history.at(-1)?.nodes['meta']?.uuid).toBe(uuid);
  expect(fixture.host.effects).toEqual(['launch meta', 'cont meta', 'ready meta', 'script set-up meta']);
});

test('a failure on one node does not affect the other, and the result is partial', async () => {
  const fixture = lab();
  fixture.host.failing.set('launch node-1', [{ reason: 'accelerator_unavailable', accelerator: 'tcg', detail: 'x' }]);
  const report = await bringUp(fixture, twoNodes);
  expect(report.status).toBe('partial');
  expect(report.nodes.map((node) => [node.name, node.action, node.state])).toEqual([
    ['meta', 'created', 'running'],
    ['node-1', 'failed', 'error'],
  ]);
});

test('a VM with unknown status blocks the command before anything starts', async () => {
  const fixture = await startedLab(oneNode);
  const uuid = valueOf(await fixture.ports.store.read())?.nodes['meta']?.uuid;
  if (uuid !== undefined) fixture.host.silent.add(uuid);
  fixture.host.effects.length = 0;
  expect(reasonsOf(await converge(fixture.ports, upRequest(oneNode)))).toEqual(['evidence_unknown']);
  expect(fixture.host.effects).toEqual([]);
});

test('an interrupt before a step is picked leaves it pending and closes the operation as cancelled', async () => {
  const fixture = lab();
  const controller = new AbortController();
  fixture.store.beforeCommit = (next) => {
    if (next.nodes['meta']?.seed.state === 'complete') controller.abort();
  };
  const report = valueOf(await converge(fixture.ports, upRequest(oneNode, { signal: controller.signal })));
  expect(report.status).toBe('cancelled');
  expect(fixture.host.effects.some((effect) => effect.startsWith('launch'))).toBe(false);
  expect(fixture.store.history.at(-1)?.operation).toBeNull();
  fixture.store.beforeCommit = null;
  expect((await bringUp(fixture, oneNode)).status).toBe('complete');
});

test('a guest that boots after its timeout is marked ready by the next run, without a restart', async () => {
  const fixture = await stoppedLab(oneNode);
  fixture.host.failing.set('ready meta', [
    { reason: 'guest_not_ready', node: 'meta', waitedMs: 1000, lastError: 'refused' },
  ]);
  const started = valueOf(await start(fixture.ports, stateRequest()));
  expect(started.failures.map((each) => each.stage)).toEqual(['set_up_guest']);
  const pids = [...fixture.host.vms.values()].map((vm) => vm.identity.pid);
  const report = await bringUp(fixture, oneNode);
  expect(report.steps.map((step) => [step.kind, step.state])).toEqual([['set_up_guest', 'complete']]);
  const record = fixture.store.history.at(-1)?.nodes['meta'];
  expect(allResources(record).map((resource) => resource.state)).not.toContain('error');
  expect([...fixture.host.vms.values()].map((vm) => vm.identity.pid)).toEqual(pids);
});
