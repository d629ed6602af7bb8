import { describe, expect, it } from 'vitest';
import { emptyState, type LabState } from '../../../../../src/core/state/model.ts';
import type { StateStore } from '../../../../../src/ports/state.ts';
import { modelDocument } from '../../../../fakes/model-document.ts';

/** The StateStore contract. `open` creates a store on an empty lab, and `reopen` a second store on the same lab. */
export function describeStateStore(
  name: string,
  open: () => Promise<{ store: StateStore; reopen: () => StateStore }>,
): void {
  describe(`StateStore: ${name}`, () => {
    it('reads an empty lab as null and creates nothing', async () => {
      const { store, reopen } = await open();
      expect(await store.read()).toEqual({ ok: true, value: null });
      expect(await store.readLastGood()).toEqual({ ok: true, value: null });
      expect(await reopen().read()).toEqual({ ok: true, value: null });
    });

    it('returns the committed state with its version and writer', async () => {
      const { store, reopen } = await open();
      const committed = await store.commit(null, modelDocument(3));
      expect(committed).toEqual({ ok: true, value: { ...modelDocument(3), version: 1, writtenBy: 'contract' } });
      expect(await reopen().read()).toEqual(committed);
      expect(await reopen().readLastGood()).toEqual(committed);
    });

    it('refuses a second commit on the same base as stale, and keeps the first', async () => {
      const { store, reopen } = await open();
      const base = await commit(store, null);
      const first = await store.commit(base, { ...base, retained: [] });
      expect(await reopen().commit(base, base)).toEqual({
        ok: false,
        failures: [{ reason: 'state_stale', version: 2 }],
      });
      expect(await store.read()).toEqual(first);
    });

    it('refuses an initial commit if state exists', async () => {
      const { store } = await open();
      await commit(store, null);
      expect(await store.commit(null, emptyState('x'))).toMatchObject({
        ok: false,
        failures: [{ reason: 'state_stale' }],
      });
    });

    it('lets one of many concurrent commits win', async () => {
      const { store, reopen } = await open();
      const base = await commit(store, null);
      const tries = await Promise.all(Array.from({ length: 8 }, () => reopen().commit(base, base)));
      expect(tries.filter((each) => each.ok)).toHaveLength(1);
      expect(tries.filter((each) => !each.ok && each.failures[0]?.reason === 'state_stale')).toHaveLength(7);
    });

    it('refuses to write invalid state', async () => {
      const { store } = await open();
      const broken = { ...modelDocument(), events: [{ key: 1 }] } as unknown as LabState;
      await expect(store.commit(null, broken)).rejects.toThrow('state.events[0].key: is not text');
      expect(await store.read()).toEqual({ ok: true, value: null });
    });

    it('discards the given state only if no newer version exists', async () => {
      const { store } = await open();
      const first = await commit(store, null);
      const second = await commit(store, first);
      expect(await store.discard(first)).toMatchObject({ ok: false, failures: [{ reason: 'state_stale' }] });
      expect(await store.discard(second)).toEqual({ ok: true, value: undefined });
      expect(await store.read()).toEqual({ ok: true, value: null });
    });

    it('refuses to commit state from before a purge onto a new lab', async () => {
      const { store, reopen } = await open();
      const old = await commit(store, null);
      await store.discard(old);
      const recreated = await reopen().commit(null, { ...emptyState('x'), fence: { epoch: 7, owner: null } });
      expect(await store.commit(old, old)).toMatchObject({ ok: false, failures: [{ reason: 'state_stale' }] });
      expect(await store.read()).toEqual(recreated);
    });
  });
}

export async function commit(store: StateStore, base: LabState | null): Promise<LabState> {
  const committed = await store.commit(base, base ?? modelDocument());
  if (!committed.ok) throw new Error(JSON.stringify(committed.failures));
  return committed.value;
}
