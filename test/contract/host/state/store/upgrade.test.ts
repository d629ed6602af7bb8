import { execFile } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';
import { stateFormat } from '../../../../../src/core/migrations/state.ts';
import type { LabState } from '../../../../../src/core/state/model.ts';
import { type StoredState, toStored } from '../../../../../src/core/state/stored-format.ts';
import { bundleScript } from '../../../../fakes/bundle-script.ts';
import { isReserveFile } from '../../../../../src/host/state/commit.ts';
import { temporaryHome } from '../../../../fakes/temporary-home.ts';
import { openFileStore } from './open-file-store.ts';

/** Written by paddock 0.1.0: a running node, a stopped node, and a destroyed node with a retained disk. */
const frozen = join(import.meta.dirname, '../../../../compat/golden/state-schema-1.json');
const oldBytes = readFileSync(frozen, 'utf8');
const version = 89;
const [oldName, newName, keptName] = ['0000000089.json', '0000000090.json', '0000000089.schema-1.json'];

function oldHome(): string {
  const home = temporaryHome();
  mkdirSync(join(home, 'state'), { recursive: true, mode: 0o700 });
  copyFileSync(frozen, join(home, 'state', oldName));
  return home;
}

const names = (home: string): readonly string[] =>
  readdirSync(join(home, 'state'))
    .filter((name) => !isReserveFile(name))
    .sort();
const bytesOf = (home: string, name: string): string => readFileSync(join(home, 'state', name), 'utf8');

async function documentOf(home: string): Promise<LabState> {
  const read = await openFileStore(home).read();
  if (!read.ok || read.value === null) throw new Error(JSON.stringify(read));
  return read.value;
}

describe('a schema 1 state file', () => {
  it('is read as the current schema without losing data or writing', async () => {
    const home = oldHome();
    const state = await documentOf(home);
    expect(state).toMatchObject({ schema: stateFormat.current, version, writtenBy: '0.1.0', replacements: {} });
    expect(state.lab).toMatchObject({ control: 'meta', controlKey: null });
    const { meta, 'node-1': second, 'node-2': gone } = state.nodes;
    expect([meta?.phase, second?.phase, gone?.phase]).toEqual(['committed', 'committed', 'destroyed']);
    expect(meta?.guest).toMatchObject({ stages: {}, controlKey: null });
    expect(meta?.labSettings.envelope).toEqual(state.lab?.envelope);
    expect(state.retained.map((disk) => disk.path)).toEqual(['/keep']);
    const old = JSON.parse(oldBytes) as StoredState;
    expect(toStored(state).nodes['meta']).toMatchObject({
      ...old.nodes['meta'],
      guest: { ...old.nodes['meta']?.guest },
    });
    expect([names(home), bytesOf(home, oldName)]).toEqual([[oldName], oldBytes]);
  });

  it('is also backed up by a rebuild on top of a damaged version', async () => {
    const home = oldHome();
    const state = await documentOf(home);
    writeFileSync(join(home, 'state', newName), 'damaged', { mode: 0o600 });
    expect(await openFileStore(home).rebuild(state)).toMatchObject({ value: { schema: stateFormat.current } });
    expect(bytesOf(home, keptName)).toBe(oldBytes);
  });

  it('is upgraded in one commit, with a backup that stays until a purge', async () => {
    const home = oldHome();
    const store = openFileStore(home, { keep: 2 });
    let state = await documentOf(home);
    expect(store.schemaBackupOf(state)).toEqual({ schema: 1, file: join(home, 'state', keptName) });
    for (let count = 0; count < 5; count += 1) {
      const committed = await store.commit(state, state);
      if (!committed.ok) throw new Error(JSON.stringify(committed));
      state = committed.value;
      expect(store.schemaBackupOf(state)).toBeNull();
      expect(bytesOf(home, keptName)).toBe(oldBytes);
    }
    expect(state).toMatchObject({ schema: stateFormat.current, version: version + 5, writtenBy: 'contract' });
    expect(names(home)).toEqual([keptName, '0000000093.json', '0000000094.json']);
    expect((await store.discard(state)).ok).toBe(true);
    expect(existsSync(home)).toBe(false);
  });

  it('is not upgraded if the backup cannot be written', async () => {
    const home = oldHome();
    const store = openFileStore(home);
    const read = await store.read();
    mkdirSync(join(home, 'state', keptName));
    if (!read.ok || read.value === null) throw new Error('nothing to read');
    expect(await store.commit(read.value, read.value)).toMatchObject({
      failures: [{ reason: 'file_error', path: join(home, 'state', keptName) }],
    });
    expect(names(home)).toEqual([oldName, keptName]);
  });

  it('is upgraded once when two commands race', async () => {
    const home = oldHome();
    const stores = [openFileStore(home), openFileStore(home)];
    const committed = await Promise.all(
      stores.map(async (store) => {
        const read = await store.read();
        return read.ok && read.value !== null ? store.commit(read.value, read.value) : read;
      }),
    );
    expect(committed.filter((each) => each.ok)).toHaveLength(1);
    expect(committed.find((each) => !each.ok)).toMatchObject({ failures: [{ reason: 'state_stale' }] });
    expect(names(home)).toEqual([oldName, keptName, newName]);
  });

  it('is reported as damaged if one byte changes', async () => {
    const home = oldHome();
    const file = join(home, 'state', oldName);
    await promisify(execFile)('sed', ['-i', 's/"control":"meta"/"control":"mete"/', file]);
    expect(await openFileStore(home).read()).toMatchObject({ failures: [{ reason: 'state_damaged', file }] });
  });
});

describe('an upgrade that is killed', () => {
  let script = '';
  beforeAll(async () => {
    const bundled = await bundleScript('test/contract/host/state/store/killed-writer.program.ts');
    script = bundled.path;
    return bundled.remove;
  });

  it.each(['write', 'sync', 'link', 'check', 'sync_folder', 'prune', 'done'] as const)(
    'at %s leaves the old state or the new state with its backup, and the next command succeeds',
    async (point) => {
      const home = oldHome();
      await expect(promisify(execFile)('node', [script, home, point])).rejects.toMatchObject({ signal: 'SIGKILL' });
      const isPublished = ['check', 'sync_folder', 'prune', 'done'].includes(point);
      const state = await documentOf(home);
      expect(state.version).toBe(isPublished ? version + 1 : version);
      expect(bytesOf(home, keptName)).toBe(oldBytes);
      expect(bytesOf(home, oldName)).toBe(oldBytes);
      const next = await openFileStore(home).commit(state, state);
      expect(next).toMatchObject({ ok: true, value: { schema: stateFormat.current, version: state.version + 1 } });
      expect(bytesOf(home, keptName)).toBe(oldBytes);
    },
  );
});
