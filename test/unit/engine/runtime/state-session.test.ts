import { describe, expect, it } from 'vitest';
import { failure } from '../../../../src/core/errors/result.ts';
import { emptyState } from '../../../../src/core/state/model.ts';
import { acquireFence } from '../../../../src/core/state/operations.ts';
import { createStateSession } from '../../../../src/engine/runtime/state-session.ts';
import { fakeIdentity } from '../../../fakes/fake-processes.ts';
import { createManualClock } from '../../../fakes/manual-clock.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';

const clock = createManualClock();

function owner(token) {
  return { identity: fakeIdentity(1), token, command: 'up', since: clock.now() };
}

async function openSession() {
  const store = createMemoryStore();
  const first = await store.commit(null, acquireFence(emptyState('test'), owner('ours')));
  if (!first.ok) throw new Error('no first document');
  const room = { disturbed: false, left: false };
  const place = {
    epoch: 1,
    compromised: () => room.disturbed,
    leave: () => {
      room.left = true;
      return Promise.resolve();
    },
  };
  const session = createStateSession({
    store,
    clock,
    events: { emit: () => undefined },
    state: first.value,
    token: 'ours',
    ticket: place,
  });
  return { store, session, room };
}

/** An identifiable change that adds an event with this key. */
function note(key) {
  return (state) => ({
    ...state,
    events: [...state.events, { key, at: clock.now(), kind: 'note', node: 'n', operationId: null, text: key }],
  });
}

function keys(state) {
  return state?.events.map((event) => event.key) ?? [];
}

describe('StateSession', () => {
  it('batches changes requested during a commit, in order', async () => {
    const { store, session } = await openSession();
    let open = () => undefined;
    const gate = new Promise((resolve) => {
      open = resolve;
    });
    store.beforeCommit = () => gate;
    const first = session.commit(note('a'));
    await new Promise((resolve) => setImmediate(resolve));
    const rest = [session.commit(note('b')), session.commit(note('c')), session.commit(note('d'))];
    open();
    await Promise.all([first, ...rest]);
    expect(store.history.map(keys)).toEqual([[], ['a'], ['a', 'b', 'c', 'd']]);
  });

  it('skips the commit if nothing changed', async () => {
    const { store, session } = await openSession();
    expect((await session.commit((state) => state)).ok).toBe(true);
    expect(store.history).toHaveLength(1);
  });

  it('rejects only the caller whose change throws', async () => {
    const { store, session } = await openSession();
    const broken = session.commit(() => {
      throw new Error('a bug');
    });
    const good = session.commit(note('a'));
    await expect(broken).rejects.toThrow('a bug');
    expect((await good).ok).toBe(true);
    expect(keys(store.history.at(-1))).toEqual(['a']);
  });

  it('keeps the old document on a full disk, and works again afterwards', async () => {
    const { store, session } = await openSession();
    store.failNext(failure('disk_full', { path: '/x', mountPoint: '/' }));
    expect(await session.commit(note('a'))).toMatchObject({ ok: false, failures: [{ reason: 'disk_full' }] });
    expect(keys(session.state)).toEqual([]);
    expect((await session.commit(note('b'))).ok).toBe(true);
    expect(keys(store.history.at(-1))).toEqual(['b']);
  });

  it('builds on a change that was published but not durable', async () => {
    const { store, session } = await openSession();
    store.failNext(failure('state_not_durable', { folder: '/x', problem: 'EIO' }));
    expect(await session.commit(note('a'))).toMatchObject({ ok: false, failures: [{ reason: 'state_not_durable' }] });
    expect((await session.commit(note('b'))).ok).toBe(true);
    expect(keys(store.history.at(-1))).toEqual(['a', 'b']);
  });

  it('stays fenced once another owner has committed', async () => {
    const { store, session } = await openSession();
    await store.commit(session.state, acquireFence(session.state, owner('theirs')));
    expect(await session.commit(note('a'))).toEqual({ ok: false, failures: [{ reason: 'fenced', epoch: 2 }] });
    expect(await session.commit(note('b'))).toMatchObject({ ok: false, failures: [{ reason: 'fenced' }] });
    expect(keys(store.history.at(-1))).toEqual([]);
  });

  it('checks the fence before a barrier if its queue slot was disturbed, even without a stale commit', async () => {
    const { store, session, room } = await openSession();
    await store.commit(session.state, acquireFence(session.state, owner('theirs')));
    room.disturbed = true;
    expect(await session.commit(note('a'))).toMatchObject({ ok: false, failures: [{ reason: 'fenced' }] });
  });

  it('continues if its queue slot was disturbed but it still owns the fence', async () => {
    const { session, room } = await openSession();
    room.disturbed = true;
    expect((await session.commit(note('a'))).ok).toBe(true);
  });

  it('releases the fence and its queue slot', async () => {
    const { store, session, room } = await openSession();
    expect((await session.release()).ok).toBe(true);
    expect(store.history.at(-1)?.fence).toEqual({ epoch: 1, owner: null });
    expect(room.left).toBe(true);
    expect(await session.commit(note('a'))).toMatchObject({ ok: false, failures: [{ reason: 'fenced' }] });
  });
});
