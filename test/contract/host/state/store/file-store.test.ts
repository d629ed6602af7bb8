import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { emptyState } from '../../../../../src/core/state/model.ts';
import { temporaryFileName } from '../../../../../src/host/state/read.ts';
import { createProcesses } from '../../../../../src/host/system/linux.ts';
import { isReserveFile } from '../../../../../src/host/state/commit.ts';
import { modelDocument } from '../../../../fakes/model-document.ts';
import { temporaryHome } from '../../../../fakes/temporary-home.ts';
import { openFileStore } from './open-file-store.ts';
import { commit, describeStateStore } from './store-contract.ts';

describeStateStore('on files', () => {
  const home = temporaryHome();
  return Promise.resolve({ store: openFileStore(home), reopen: () => openFileStore(home) });
});

function file(home: string, version: number): string {
  return join(home, 'state', `${String(version).padStart(10, '0')}.json`);
}

function namesIn(home: string): readonly string[] {
  return readdirSync(join(home, 'state')).filter((name) => !isReserveFile(name));
}

async function homeWith(versions: number, keep = 50): Promise<string> {
  const home = temporaryHome();
  const store = openFileStore(home, { keep });
  let base = await commit(store, null);
  while (base.version < versions) base = await commit(store, base);
  return home;
}

describe('state files', () => {
  it('can be read without creating the lab directory', async () => {
    const home = temporaryHome();
    await openFileStore(home).read();
    expect(existsSync(home)).toBe(false);
  });

  it.for([0o000, 0o022, 0o077, 0o277])('are private under umask %o', async (umask, { skip }) => {
    skip(umask === 0o277 && process.getuid() !== 0, 'only root can write to a read-only directory');
    const home = temporaryHome();
    const before = process.umask(umask);
    const committed = await openFileStore(home)
      .commit(null, modelDocument())
      .finally(() => process.umask(before));
    expect(committed.ok).toBe(true);
    expect(statSync(file(home, 1)).mode & 0o777).toBe(0o600);
    for (const directory of [home, join(home, 'state')]) expect(statSync(directory).mode & 0o077).toBe(0);
  });

  it('contain a checksum and canonical JSON, with no temporary files left over', async () => {
    const home = await homeWith(2);
    expect(namesIn(home)).toEqual(['0000000001.json', '0000000002.json']);
    expect(readFileSync(file(home, 2), 'utf8')).toMatch(
      /^\{"checksum":"[0-9a-f]{64}","deployment":\{.*"writtenBy":"contract"\}\n$/,
    );
  });

  it('are pruned to the newest versions', async () => {
    const home = await homeWith(12, 5);
    expect(namesIn(home)).toEqual([8, 9, 10, 11, 12].map((version) => `${String(version).padStart(10, '0')}.json`));
  });

  it('are retained up to the requested count, plus at most a tenth for large counts', async () => {
    const home = temporaryHome();
    const store = openFileStore(home, { keep: 20 });
    let base = await commit(store, null);
    const counts: number[] = [];
    while (base.version < 40) {
      base = await commit(store, base);
      const names = namesIn(home);
      expect(names.at(-1)).toBe(basename(file(home, base.version)));
      if (base.version >= 20) counts.push(names.length);
    }
    expect(Math.min(...counts)).toBe(20);
    expect(Math.max(...counts)).toBe(22);
  });

  it('are not pruned while a live writer builds on them, whose link decides the commit', async () => {
    const home = temporaryHome();
    let others: Promise<unknown> = Promise.resolve();
    const store = openFileStore(home, { keep: 3 });
    const base = await commit(store, null);
    const slow = openFileStore(home, {
      faults: {
        before: async (point) => {
          if (point !== 'check') return;
          // The writer has linked version 2 and sleeps while others commit far more versions than are retained.
          others = (async () => {
            let newest = await store.read();
            for (let count = 0; count < 10 && newest.ok && newest.value !== null; count += 1)
              newest = await store.commit(newest.value, newest.value);
          })();
          await others;
        },
      },
    });
    const slept = await slow.commit(base, base);
    expect(slept).toMatchObject({ ok: true, value: { version: 2 } });
    expect(await store.read()).toMatchObject({ ok: true, value: { version: 12 } });
  });

  it('never reuse a version number for a writer that paused before linking', async () => {
    const home = temporaryHome();
    const store = openFileStore(home, { keep: 3 });
    const base = await commit(store, null);
    const slow = openFileStore(home, {
      faults: {
        before: async (point) => {
          if (point !== 'link') return;
          let newest = base;
          while (newest.version < 12) newest = await commit(store, newest);
          // This holds even after a manual cleanup of the directory.
          for (let version = 1; version < 10; version += 1) rmSync(file(home, version), { force: true });
        },
      },
    });
    expect(await slow.commit(base, base)).toEqual({ ok: false, failures: [{ reason: 'state_stale', version: 2 }] });
    expect(existsSync(file(home, 2))).toBe(false);
  });

  it('are cleaned up after dead writers but not live writers', async () => {
    const home = await homeWith(1);
    const self = createProcesses().self();
    const dead = temporaryFileName(2, { ...self, startTime: '1' }, 'aa');
    const elsewhere = temporaryFileName(
      2,
      { ...self, machineId: 'feed', bootId: '00000000-0000-4000-8000-000000000000' },
      'bb',
    );
    const living = temporaryFileName(2, self, 'cc');
    for (const name of [dead, elsewhere, living]) writeFileSync(join(home, 'state', name), 'half');
    const store = openFileStore(home, { keep: 5 });
    const read = await store.read();
    if (!read.ok || read.value === null) throw new Error('no document');
    await commit(store, await commit(store, read.value));
    expect(
      namesIn(home)
        .filter((name) => name.startsWith('.'))
        .sort(),
    ).toEqual([elsewhere, living].sort());
  });

  it.each([
    [
      'cut short',
      (path: string) => {
        writeFileSync(path, readFileSync(path).subarray(0, 300));
      },
      'is not a JSON object',
    ],
    [
      'empty',
      (path: string) => {
        writeFileSync(path, '');
      },
      'is not a JSON object',
    ],
    [
      'edited',
      (path: string) => {
        writeFileSync(path, readFileSync(path, 'utf8').replace('10.10.10.10', '10.10.10.99'));
      },
      'the checksum does not match',
    ],
    [
      'longer',
      (path: string) => {
        appendFileSync(path, '{}');
      },
      'is not a JSON object',
    ],
    [
      'another version',
      (path: string) => {
        writeFileSync(path, readFileSync(path.replace('3.json', '2.json')));
      },
      'holds version 2',
    ],
  ])('are reported as damaged, with the last good version, if the newest is %s', async (_, harm, problem) => {
    const home = await homeWith(3);
    harm(file(home, 3));
    const store = openFileStore(home);
    expect(await store.read()).toEqual({
      ok: false,
      failures: [{ reason: 'state_damaged', file: file(home, 3), problem, lastGood: file(home, 2) }],
    });
    expect(await store.readLastGood()).toMatchObject({ ok: true, value: { version: 2 } });
  });

  it('fall back to the last good version once a file with no possible successor is moved away', async () => {
    const home = await homeWith(2);
    writeFileSync(file(home, 9_999_999_999), '');
    const store = openFileStore(home);
    expect(await store.read()).toMatchObject({ failures: [{ reason: 'state_damaged', isMaxVersion: true }] });
    unlinkSync(file(home, 9_999_999_999));
    expect(await store.read()).toMatchObject({ ok: true, value: { version: 2 } });
  });

  it('are refused if they have a newer format', async () => {
    const home = await homeWith(1);
    writeFileSync(file(home, 2), '{"schema":999,"writtenBy":"9.9.9","other":true}\n');
    expect(await openFileStore(home).read()).toEqual({
      ok: false,
      failures: [{ reason: 'state_newer_schema', file: file(home, 2), writtenBy: '9.9.9' }],
    });
  });

  it('are refused if a file or the directory is a symlink', async () => {
    const home = await homeWith(1);
    renameSync(file(home, 1), join(home, 'elsewhere.json'));
    symlinkSync(join(home, 'elsewhere.json'), file(home, 1));
    expect(await openFileStore(home).read()).toEqual({
      ok: false,
      failures: [{ reason: 'state_damaged', file: file(home, 1), problem: 'is a symlink', lastGood: null }],
    });

    const other = await homeWith(1);
    renameSync(join(other, 'state'), join(other, 'moved'));
    symlinkSync(join(other, 'moved'), join(other, 'state'));
    const expected = { ok: false, failures: [{ reason: 'foreign_file', path: join(other, 'state'), kind: 'symlink' }] };
    expect(await openFileStore(other).read()).toEqual(expected);
    expect(await openFileStore(other).commit(null, emptyState('x'))).toEqual(expected);
  });

  it('can be created in a symlinked lab directory', async () => {
    const home = temporaryHome();
    const real = mkdtempSync(join(tmpdir(), 'paddock-test-real-'));
    symlinkSync(real, home);
    expect((await openFileStore(home).commit(null, modelDocument())).ok).toBe(true);
    expect(existsSync(file(real, 1))).toBe(true);
    rmSync(real, { recursive: true });
  });
});
