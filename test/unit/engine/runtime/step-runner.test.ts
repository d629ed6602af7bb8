import { describe, expect, it } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { allResources } from '../../../../src/core/state/resources.ts';
import { createStateSession } from '../../../../src/engine/runtime/state-session.ts';
import { runStep } from '../../../../src/engine/runtime/step-runner.ts';
import { createManualClock } from '../../../fakes/manual-clock.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelDocument } from '../../../fakes/model-document.ts';

async function open(first = modelDocument()) {
  const store = createMemoryStore();
  const committed = await store.commit(null, first);
  if (!committed.ok) throw new Error('no first document');
  const events = [];
  const session = createStateSession({
    store,
    clock: createManualClock(),
    events: { emit: (event) => events.push(event) },
    state: committed.value,
    token: 'ours',
    ticket: null,
  });
  return { store, session, events };
}

function stepOf(state, kind) {
  const record = state.operation?.steps.find((each) => each.action.kind === kind);
  return { id: record.id, action: record.action };
}

function stateOf(state, kind) {
  return state?.operation?.steps.find((each) => each.action.kind === kind)?.state;
}

function partOf(state, kind) {
  const meta = state?.nodes['meta'];
  return meta && allResources(meta).find((each) => each.kind === kind);
}

const qemuImg = {
  name: 'qemu-img',
  argv: ['qemu-img', 'create'],
  exitStatus: 1,
  signal: null,
  timedOut: false,
  stderr: 'no room',
};

describe('withRunning', () => {
  it('commits the barrier, runs the effect, then commits the result', async () => {
    const { store, session, events } = await open();
    const seen = [];
    const result = await runStep(session, stepOf(session.state, 'create_root_disk'), (running) => {
      seen.push(
        running.kind,
        stateOf(store.history.at(-1), 'create_root_disk'),
        partOf(store.history.at(-1), 'root_disk')?.state,
      );
      return Promise.resolve(ok({ outputs: { virtualSizeBytes: 5 } }));
    });
    expect(result).toEqual({ ok: true, value: { outputs: { virtualSizeBytes: 5 } } });
    expect(seen).toEqual(['create_root_disk', 'running', 'running']);
    expect(store.history.map((each) => stateOf(each, 'create_root_disk'))).toEqual(['pending', 'running', 'complete']);
    expect(partOf(store.history.at(-1), 'root_disk')).toMatchObject({
      state: 'complete',
      outputs: { virtualSizeBytes: 5 },
    });
    expect(events.map((event) => event.kind === 'step_changed' && event.state)).toEqual(['running', 'complete']);
  });

  it('never calls the effect when the barrier cannot be committed', async () => {
    const { store, session, events } = await open();
    store.failNext(failure('disk_full', { path: '/x', mountPoint: '/' }));
    let called = false;
    const result = await runStep(session, stepOf(session.state, 'start_vm'), () => {
      called = true;
      return Promise.resolve(ok({}));
    });
    expect(result).toMatchObject({ ok: false, failures: [{ reason: 'disk_full' }] });
    expect([called, events, stateOf(session.state, 'start_vm')]).toEqual([false, [], 'pending']);
  });

  it('does not start an effect whose barrier is published but not durable', async () => {
    const { store, session } = await open();
    store.failNext(failure('state_not_durable', { folder: '/x', problem: 'EIO' }));
    let called = false;
    await runStep(session, stepOf(session.state, 'start_vm'), () => {
      called = true;
      return Promise.resolve(ok({}));
    });
    expect(called).toBe(false);
  });

  it('accepts a result that is published but not durable, since the next commit makes it durable', async () => {
    const { store, session, events } = await open();
    const result = await runStep(session, stepOf(session.state, 'start_vm'), () => {
      store.failNext(failure('state_not_durable', { folder: '/x', problem: 'EIO' }));
      return Promise.resolve(ok({}));
    });
    expect(result.ok).toBe(true);
    expect(stateOf(session.state, 'start_vm')).toBe('complete');
    expect(events.map(({ kind }) => kind)).toContain('warning');
  });

  it('records a failure with the program that failed, and keeps outputs and later steps', async () => {
    const { store, session, events } = await open();
    const step = stepOf(session.state, 'create_data_disk');
    const result = await runStep(session, step, async (_, record) => {
      await record({ outputs: { virtualSizeBytes: 7 } });
      return fail(failure('command_failed', { command: { ...qemuImg, stderr: `${'x\n'.repeat(50)}last` } }));
    });
    expect(result.ok).toBe(false);
    const resource = partOf(store.history.at(-1), 'data_disk');
    expect(resource).toMatchObject({
      state: 'error',
      outputs: { virtualSizeBytes: 7 },
      error: { reason: 'command_failed', command: { exitStatus: 1 } },
    });
    expect(resource?.error?.command?.stderr.split('\n')).toHaveLength(20);
    expect(stateOf(store.history.at(-1), 'create_data_disk')).toBe('error');
    expect(stateOf(store.history.at(-1), 'start_vm')).toBe('pending');
    expect(events.at(-1)).toMatchObject({ kind: 'step_changed', disk: 'data', state: 'error' });
  });

  it('commits intermediate results before the effect continues', async () => {
    const { store, session } = await open();
    const whileRunning = [];
    await runStep(session, stepOf(session.state, 'start_vm'), async (_, record) => {
      const recorded = await record({
        outputs: { power: 'launched' },
        change: (state) => ({ ...state, retained: [] }),
      });
      whileRunning.push(
        recorded.ok,
        partOf(store.history.at(-1), 'vm')?.outputs,
        stateOf(store.history.at(-1), 'start_vm'),
      );
      return ok({ outputs: { pid: 4 } });
    });
    expect(whileRunning).toEqual([true, { power: 'launched' }, 'running']);
    expect(partOf(store.history.at(-1), 'vm')?.outputs).toEqual({ power: 'launched', pid: 4 });
  });

  it('includes other changes in the commit that completes the step', async () => {
    const { store, session } = await open();
    await runStep(session, stepOf(session.state, 'start_vm'), () =>
      Promise.resolve(ok({ change: (state) => ({ ...state, lab: null }) })),
    );
    expect(store.history.map((each) => [each.lab === null, stateOf(each, 'start_vm')])).toEqual([
      [false, 'pending'],
      [false, 'running'],
      [true, 'complete'],
    ]);
  });

  it('reports a successful effect that cannot be recorded', async () => {
    const { store, session, events } = await open();
    const result = await runStep(session, stepOf(session.state, 'start_vm'), () => {
      store.failNext(failure('disk_full', { path: '/x', mountPoint: '/' }));
      return Promise.resolve(ok({}));
    });
    expect(result).toMatchObject({
      ok: false,
      failures: [{ reason: 'disk_full' }, { reason: 'outcome_unrecorded', step: 'meta/start_vm' }],
    });
    expect(stateOf(store.history.at(-1), 'start_vm')).toBe('running');
    expect(events).toHaveLength(1);
  });

  it('keeps both failures when a failure cannot be recorded', async () => {
    const { store, session } = await open();
    const result = await runStep(session, stepOf(session.state, 'start_vm'), () => {
      store.failNext(failure('disk_full', { path: '/x', mountPoint: '/' }));
      return Promise.resolve(fail(failure('qemu_exited', { node: 'meta', command: qemuImg })));
    });
    expect(result).toMatchObject({ ok: false, failures: [{ reason: 'qemu_exited' }, { reason: 'disk_full' }] });
  });

  it('records and rethrows an exception from an effect', async () => {
    const { store, session } = await open();
    const run = runStep(session, stepOf(session.state, 'start_vm'), () => Promise.reject(new Error('a bug')));
    await expect(run).rejects.toThrow('a bug');
    expect(partOf(store.history.at(-1), 'vm')).toMatchObject({
      state: 'error',
      error: { reason: 'internal_error', message: 'Error: a bug' },
    });
  });
});
