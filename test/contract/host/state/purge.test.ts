import promises from 'node:fs/promises';
import fs, { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { emptyState, type LabState } from '../../../../src/core/state/model.ts';
import type { StateStore } from '../../../../src/ports/state.ts';
import { openFileStore } from './store/open-file-store.ts';
import { modelDocument, modelOperation, testUuid } from '../../../fakes/model-document.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';

/** The number of deletions allowed before a simulated kill. */
const removals = { left: Infinity, done: 0, halt: (): void => undefined };

function removes(): boolean {
  if (removals.left === 0) {
    removals.halt();
    return false;
  }
  removals.left -= 1;
  removals.done += 1;
  return true;
}

function unlinkSync(path) {
  if (!removes()) throw new Error('killed');
  fs.unlinkSync(path);
}
const never = () => new Promise(() => undefined);
const unlink = (path) => (removes() ? promises.unlink(path) : never());
const rmdir = (path) => (removes() ? promises.rmdir(path) : never());
replaceBuiltin([fs, { unlinkSync }], [promises, { unlink, rmdir }]);

beforeEach(() => {
  removals.left = Infinity;
});

/** Creates a lab with every kind of file that the last stage of a purge sees, and state without resources. */
async function purgedHome(): Promise<{
  readonly home: string;
  readonly store: StateStore;
  readonly last: LabState;
}> {
  const home = temporaryHome();
  const store = openFileStore(home);
  const older = await committed(store, null, modelDocument());
  const last = await committed(store, older, emptyState('test'));
  const kept = '0000000001.schema-1.json';
  writeFileSync(join(home, 'state', kept), '{}');
  for (const id of [testUuid(1), testUuid(2)]) {
    const operation = { ...modelOperation([]), id };
    await store.saveManifest(operation, { manifestText: 'all: {}\n', owner: null });
    await store.archive(operation, { owner: null });
    writeFileSync(join(home, 'operations', id, 'manifest.yml.new'), '');
  }
  return { home, store, last };
}

async function committed(store: StateStore, base: LabState | null, next: LabState): Promise<LabState> {
  const created = await store.commit(base, { ...next, version: base?.version ?? 0 });
  if (!created.ok) throw new Error(JSON.stringify(created.failures));
  return created.value;
}

/** Runs the last stage of a purge and halts it after the given number of deletions. */
async function discardUpTo(count: number): Promise<{ readonly home: string; readonly last: LabState }> {
  const { home, store, last } = await purgedHome();
  const halted = new Promise<void>((resolve) => {
    removals.halt = resolve;
  });
  removals.left = count;
  await Promise.race([store.discard(last), halted]);
  removals.left = Infinity;
  return { home, last };
}

function filesIn(home: string): readonly string[] {
  if (!existsSync(home)) return [];
  const found = readdirSync(home, { recursive: true, withFileTypes: true });
  return found.filter((entry) => !entry.isDirectory()).map(({ name }) => name);
}

test('a second purge completes a purge that was killed after any of its final deletions', async () => {
  const { home: whole, store, last: newest } = await purgedHome();
  removals.done = 0;
  expect(await store.discard(newest)).toEqual({ ok: true, value: undefined });
  expect(existsSync(whole)).toBe(false);
  const all = removals.done;
  expect(all).toBeGreaterThan(20);
  for (let count = 0; count < all; count += 1) {
    const { home, last } = await discardUpTo(count);
    const read = await openFileStore(home).read();
    const at = `after ${count} of ${all}, with ${filesIn(home).join(' ')}`;
    if (read.ok && read.value === null) {
      expect(filesIn(home), at).toEqual([]);
    } else {
      expect(read, at).toEqual({ ok: true, value: last });
      expect(await openFileStore(home).discard(last), at).toEqual({ ok: true, value: undefined });
      expect(existsSync(home), at).toBe(false);
    }
  }
});

test('a purge preserves foreign files and empty directories', async () => {
  const { home, store, last } = await purgedHome();
  mkdirSync(join(home, 'operations', 'mine'));
  expect(await store.discard(last)).toEqual({ ok: true, value: undefined });
  expect(readdirSync(home, { recursive: true })).toEqual(['operations', 'operations/mine']);
});
