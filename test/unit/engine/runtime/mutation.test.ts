import { expect, test, vi } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { adopt } from '../../../../src/operations/inspect/adopt.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy, purge } from '../../../../src/engine/lifecycle/destroy.ts';
import { deleteDiskSnapshot, deleteRetainedDisk, restoreDisk } from '../../../../src/operations/disk/disk.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { recover } from '../../../../src/operations/inspect/recover.ts';
import { withLock } from '../../../../src/engine/runtime/lock.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { bringUp, lab, oneNode, reasonsOf, startedLab, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';
import { withDocuments } from '../with-documents.ts';

const { signal } = new AbortController();
const disk = { node: 'meta', path: '/data', snapshot: 'old', yes: false, signal };
const prompting = {
  recreate: (ports) => converge(ports, upRequest(oneNode, { command: 'recreate', scope: ['meta'], yes: false })),
  destroy: (ports) => destroy(ports, stateRequest({ yes: false })),
  purge: (ports) => purge(ports, stateRequest({ yes: false })),
  restore: (ports) => restoreDisk(ports, disk),
  deleteSnapshot: (ports) => deleteDiskSnapshot(ports, disk),
};

async function stoppedWithSnapshot(fixture = lab()) {
  await bringUp(fixture, oneNode);
  valueOf(await stop(fixture.ports, stateRequest()));
  const [file, text] = [...fixture.host.files].find(([name]) => name.includes('/disks/'));
  const snapshots = [{ name: 'old', takenAt: '2025-12-31T00:00:00.000Z' }];
  fixture.host.files.set(file, JSON.stringify({ ...JSON.parse(text), snapshots }));
  return fixture;
}

/** Ports that run `change` while the prompt is open, then approve. */
function duringPrompt(fixture, change) {
  const confirm = async (question) => {
    await change(question);
    fixture.host.effects.length = 0;
    return { kind: 'approved' };
  };
  return { ...fixture.ports, approver: { confirm } };
}

/** Makes the next command start from `document`, as if another command had finished just after that read. */
function readFirst(fixture, document) {
  vi.spyOn(fixture.ports.store, 'read').mockResolvedValueOnce(ok(document));
}

function expectRefused(fixture, result, reason = 'plan_changed') {
  expect(reasonsOf(result)).toEqual([reason]);
  expect(fixture.host.effects).toEqual([]);
  expect(fixture.store.history.at(-1).fence.owner).toBeNull();
}

test.each(Object.keys(prompting))('%s refuses a node that was replaced during the prompt', async (command) => {
  const fixture = await stoppedWithSnapshot();
  const ports = duringPrompt(fixture, async () => {
    valueOf(await destroy(fixture.ports, stateRequest({ deletePersistent: true })));
    await stoppedWithSnapshot(fixture);
  });
  expectRefused(fixture, await prompting[command](ports));
});

test('disk delete refuses a disk that was reused during the prompt', async () => {
  const fixture = await stoppedWithSnapshot();
  valueOf(await destroy(fixture.ports, stateRequest()));
  const ports = duringPrompt(fixture, async () => {
    vi.spyOn(fixture.ports.clock, 'now').mockReturnValue('2026-01-02T00:00:00.000Z');
    await bringUp(fixture, oneNode);
    valueOf(await destroy(fixture.ports, stateRequest()));
  });
  expectRefused(fixture, await deleteRetainedDisk(ports, disk));
});

test('restore uses the backup name shown in a slow prompt', async () => {
  const fixture = await stoppedWithSnapshot();
  let shown;
  const ports = duringPrompt(fixture, ({ lines }) => {
    shown = /paddock-before-restore-\w+/u.exec(lines.join('\n'))[0];
    vi.spyOn(fixture.ports.clock, 'now').mockReturnValue('2026-01-02T00:00:00.000Z');
  });
  valueOf(await restoreDisk(ports, disk));
  expect(fixture.host.effects).toEqual([`snapshot ${shown}`, 'restore old']);
});

test('destroy with nothing to confirm spares the nodes created while it waits', async () => {
  const fixture = await startedLab(oneNode);
  readFirst(fixture, fixture.store.history[0]);
  fixture.host.effects.length = 0;
  expectRefused(fixture, await prompting.destroy(fixture.ports));
});

test('adopt refuses a node that changed during the prompt', async () => {
  const original = await startedLab(oneNode);
  const fixture = withDocuments(original, []);
  const ports = duringPrompt(fixture, () => fixture.host.vms.clear());
  expectRefused(fixture, await adopt(ports, { yes: false, dryRun: false, signal }));
  expect(fixture.store.history.at(-1).nodes).toEqual({});
});

test('recover --accept refuses a VM that reappears during the prompt', async () => {
  const fixture = await startedLab(twoNodes);
  const { nodes } = fixture.store.history.at(-1);
  const observe = vi.spyOn(fixture.ports.hypervisor, 'observe');
  observe.mockResolvedValue({ kind: 'unknown', trace: 'none', detail: 'another PID namespace' });
  const ports = duringPrompt(fixture, () => observe.mockRestore());
  expectRefused(fixture, await recover(ports, { accept: true, scope: null, yes: false, dryRun: false, signal }));
  expect(fixture.store.history.at(-1).nodes).toEqual(nodes);
});

const starting = [
  ['up', (ports) => converge(ports, upRequest(oneNode))],
  ['start', (ports) => start(ports, stateRequest())],
];

test.each(starting)('%s opens no operation if another command did the work', async (_name, run) => {
  const fixture = await stoppedWithSnapshot();
  valueOf(await run(fixture.ports));
  readFirst(fixture, fixture.store.history.at(-2));
  expect(valueOf(await run(fixture.ports))).toMatchObject({ operationId: null, status: 'complete' });
  expect(fixture.store.history.at(-1).fence.owner).toBeNull();
});

test.each(starting)('%s runs the preflight once if the state is unchanged', async (_name, run) => {
  const fixture = await stoppedWithSnapshot();
  const probe = vi.spyOn(fixture.ports.hypervisor, 'probeAccelerator');
  expect(valueOf(await run(fixture.ports)).nodes[0].action).toBe('started');
  expect(probe).toHaveBeenCalledOnce();
});

test('the VMs are checked again after a prompt, even if the state is unchanged', async () => {
  const fixture = await stoppedWithSnapshot();
  const ports = duringPrompt(fixture, () => fixture.host.silent.add(fixture.store.history.at(-1).nodes.meta.uuid));
  expectRefused(fixture, await prompting.recreate(ports), 'evidence_unknown');
});

test.each([
  ['destroy', false],
  ['recreate', false],
  ['restore', true],
])('a declined %s recovers an interrupted operation: %s', async (command, recovers) => {
  const original = await stoppedWithSnapshot();
  const { host, store } = withDocuments(original, original.store.history.slice(0, -1));
  const ports = modelPorts(host, { store, pid: 2, answer: { kind: 'declined', typed: 'no' } });
  expect(reasonsOf(await prompting[command](ports))).toEqual(['declined']);
  expect(store.history.at(-1).operation === null).toBe(recovers);
});

test('withLock reports a failed release unless the work failed', async () => {
  for (const [result, reason] of [
    [ok(1), 'fenced'],
    [fail(failure('no_deployment', { command: 'up' })), 'no_deployment'],
  ]) {
    const locked = await withLock(lab().ports, { command: 'up', signal }, async (session) => {
      vi.spyOn(session, 'release').mockResolvedValue(fail(failure('fenced', { epoch: 2 })));
      return result;
    });
    expect(reasonsOf(locked)).toEqual([reason]);
  }
});
