import { describe, expect, it } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { acquireLock } from '../../../../src/engine/runtime/lock.ts';
import { createFakeIdentifiers } from '../../../fakes/fake-identifiers.ts';
import { createFakeProcesses } from '../../../fakes/fake-processes.ts';
import { createManualClock } from '../../../fakes/manual-clock.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { createMemoryLockQueue } from '../../../fakes/memory-lock-queue.ts';

let seed = 0;

function homeWithLogs(cut) {
  return {
    listNodeDirectories: () => Promise.resolve(ok([])),
    diskFiles: () => Promise.resolve(ok([])),
    isUnused: () => Promise.resolve(true),
    controlKeys: () => Promise.resolve(ok([])),
    contains: () => Promise.resolve(false),
    isInside: () => Promise.resolve(false),
    checkErasable: () => Promise.resolve(ok(undefined)),
    erase: () => Promise.resolve(ok(undefined)),
    listUnknownFiles: () => Promise.resolve([]),
    truncateLogs: () => Promise.resolve(cut),
  };
}

function command(pid, shared) {
  const events = [];
  const clock = createManualClock();
  const processes = createFakeProcesses(pid);
  const lockQueue = shared.room ?? createMemoryLockQueue();
  const abort = new AbortController();
  const ports = {
    version: 'test',
    store: shared.store,
    home: shared.home ?? homeWithLogs(ok(undefined)),
    clock,
    processes,
    lockQueue,
    identifiers: createFakeIdentifiers(++seed),
    events: { emit: (event) => events.push(event) },
  };
  return {
    events,
    clock,
    processes,
    abort,
    take: () => acquireLock(ports, { command: `up ${pid}`, signal: abort.signal }),
  };
}

describe('acquiring the lab lock', () => {
  it('waits for a live owner, reports it once and takes the next epoch after the release', async () => {
    const store = createMemoryStore();
    const room = createMemoryLockQueue();
    const first = await command(11, { store, room }).take();
    const second = command(12, { store, room });
    second.clock.onSleep = async (elapsed) => {
      if (elapsed >= 2000 && first.ok && store.history.length === 1) await first.value.release();
    };
    const session = await second.take();
    expect(session.ok).toBe(true);
    expect(second.events).toEqual([
      {
        kind: 'waiting',
        node: null,
        timeoutMs: 600_000,
        what: 'up 11 (pid 11), which has held the lock since 2026-01-01T00:00:00.000Z',
      },
    ]);
    expect(store.history.map((each) => [each.fence.epoch, each.fence.owner?.identity.pid ?? null])).toEqual([
      [1, 11],
      [1, null],
      [2, 12],
    ]);
  });

  it('takes over from a dead owner within a second, although its queue slot is still held', async () => {
    const store = createMemoryStore();
    const room = createMemoryLockQueue();
    await command(11, { store, room }).take();
    room.taken.add(2);
    const second = command(12, { store, room });
    second.processes.verdicts.set(11, 'gone');
    expect((await second.take()).ok).toBe(true);
    expect(second.clock.monotonicMs()).toBeLessThanOrEqual(1000);
    expect(store.history.at(-1)?.fence).toMatchObject({ epoch: 2, owner: { identity: { pid: 12 } } });
  });

  it('times out after ten minutes and identifies the owner', async () => {
    const store = createMemoryStore();
    await command(11, { store }).take();
    const result = await command(12, { store }).take();
    expect(result).toMatchObject({
      ok: false,
      failures: [{ reason: 'deployment_busy', command: 'up 11', pid: 11, waitedMs: 600_000 }],
    });
    expect(store.history).toHaveLength(1);
  });

  it('does not take over from an owner whose liveness is unknown', async () => {
    const store = createMemoryStore();
    await command(11, { store }).take();
    const second = command(12, { store });
    second.processes.verdicts.set(11, 'unverifiable');
    expect(await second.take()).toMatchObject({ ok: false, failures: [{ reason: 'owner_unverifiable', pid: 11 }] });
  });

  it('retries after losing a race with another command', async () => {
    const store = createMemoryStore();
    const room = createMemoryLockQueue();
    const second = command(12, { store, room });
    store.beforeCommit = async () => {
      store.beforeCommit = null;
      await command(11, { store }).take();
    };
    second.clock.onSleep = () => {
      second.processes.verdicts.set(11, 'gone');
    };
    expect((await second.take()).ok).toBe(true);
    expect(store.history.map((each) => each.fence.owner?.identity.pid)).toEqual([11, 12]);
  });

  it('stops waiting and leaves the queue on abort', async () => {
    const store = createMemoryStore();
    const room = createMemoryLockQueue();
    await command(11, { store, room }).take();
    const second = command(12, { store, room });
    second.clock.onSleep = () => {
      second.abort.abort();
    };
    expect(await second.take()).toMatchObject({ ok: false, failures: [{ reason: 'interrupted', command: 'up 12' }] });
    expect([...room.taken]).toEqual([1]);
  });

  it('propagates state read and write failures', async () => {
    const store = createMemoryStore();
    store.failNext(failure('disk_full', { path: '/x/state', mountPoint: '/x' }));
    expect(await command(11, { store }).take()).toMatchObject({ ok: false, failures: [{ reason: 'disk_full' }] });
  });

  it('warns and continues if a log cannot be trimmed', async () => {
    const home = homeWithLogs(fail(failure('foreign_file', { path: '/h/serial.log', kind: 'symlink' })));
    const first = command(11, { store: createMemoryStore(), home });
    expect((await first.take()).ok).toBe(true);
    expect(first.events).toMatchObject([
      { kind: 'warning', warning: { reason: 'logs_not_truncated', causes: [{ path: '/h/serial.log' }] } },
    ]);
  });
});
