import { execFileSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { emptyState } from '../../../../../src/core/state/model.ts';
import { ensureDirectory } from '../../../../../src/host/files/atomic-write.ts';
import { checkErasable, listNodeDirectories } from '../../../../../src/host/state/lab-directory.ts';
import { temporaryFileName } from '../../../../../src/host/state/read.ts';
import { createProcesses } from '../../../../../src/host/system/linux.ts';
import { isReserveFile } from '../../../../../src/host/state/commit.ts';
import { modelDocument } from '../../../../fakes/model-document.ts';
import { temporaryDirectory } from '../../../../fakes/temporary-directory.ts';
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
    ['cut short', (text) => text.slice(0, 300), 'is not a JSON object'],
    ['empty', () => '', 'is not a JSON object'],
    ['edited', (text) => text.replace('10.10.10.10', '10.10.10.99'), 'the checksum does not match'],
    ['longer', (text) => `${text}{}`, 'is not a JSON object'],
    ['another version', (_, previous) => previous, 'holds version 2'],
  ])('are reported as damaged, with the last good version, if the newest is %s', async (_, harm, problem) => {
    const home = await homeWith(3);
    writeFileSync(file(home, 3), harm(...[3, 2].map((version) => readFileSync(file(home, version), 'utf8'))));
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
    const real = temporaryDirectory('paddock-test-real-');
    symlinkSync(real, home);
    expect((await openFileStore(home).commit(null, modelDocument())).ok).toBe(true);
    expect(existsSync(file(real, 1))).toBe(true);
  });
});

/** Entries that can occupy the path of a state file. Each is created at an unused path. */
const foreignEntries = Object.entries({
  'named pipe': 'mkfifo "$0"',
  folder: 'mkdir "$0"',
  symlink: 'ln -s 0000000001.json "$0"',
  // A relative path fits the socket path limit.
  socket: `python3 -c 'import socket, sys; socket.socket(socket.AF_UNIX).bind(sys.argv[1])' "$0"`,
});

describe.each(foreignEntries)('a %s in place of the newest version', (kind, script) => {
  const make = (path) => execFileSync('sh', ['-c', script, basename(path)], { cwd: dirname(path) });

  it('is reported, hides no older version, and can be superseded only by a rebuild', async () => {
    const home = await homeWith(2);
    const store = openFileStore(home, { keep: 2 });
    make(file(home, 3));
    expect(await store.read()).toEqual({
      ok: false,
      failures: [{ reason: 'state_damaged', file: file(home, 3), problem: `is a ${kind}`, lastGood: file(home, 2) }],
    });
    const good = await store.readLastGood();
    expect(good).toMatchObject({ ok: true, value: { version: 2 } });
    let document = await store.rebuild(modelDocument());
    expect(document).toMatchObject({ ok: true, value: { version: 4 } });
    expect(await checkErasable({ absolute: (path) => join(home, path) }, [])).toMatchObject({
      ok: false,
      failures: [{ reason: 'foreign_file', path: file(home, 3), kind }],
    });
    for (let more = 0; more < 8; more += 1) {
      if (!document.ok) throw new Error(JSON.stringify(document.failures));
      document = await store.commit(document.value, document.value);
    }
    // The entry is never deleted and does not prevent pruning of older versions.
    expect(lstatSync(file(home, 3)).isFile()).toBe(false);
    expect(readdirSync(join(home, 'state')).filter((name) => name < '0000000009' && name.startsWith('0'))).toEqual([
      '0000000003.json',
    ]);
  });

  it('makes a commit stale if it appears after the read', async () => {
    const home = await homeWith(2);
    const store = openFileStore(home);
    const base = await store.read();
    if (!base.ok) throw new Error(JSON.stringify(base.failures));
    unlinkSync(file(home, 2));
    make(file(home, 2));
    expect(await store.commit(base.value, modelDocument())).toMatchObject({ failures: [{ reason: 'state_stale' }] });
  });

  it('is also reported in place of a lab subdirectory', async () => {
    const home = temporaryHome();
    mkdirSync(home);
    const nodes = join(home, 'nodes');
    make(nodes);
    if (kind === 'folder') return;
    const named = { ok: false, failures: [{ reason: 'foreign_file', path: nodes, kind }] };
    expect(await listNodeDirectories(nodes)).toEqual(named);
    expect(await ensureDirectory(join(nodes, 'meta-00000001'), { within: home })).toEqual(named);
  });
});

it('reports a file in place of a lab subdirectory', async () => {
  const home = temporaryHome();
  mkdirSync(home);
  writeFileSync(join(home, 'nodes'), '');
  expect(await listNodeDirectories(join(home, 'nodes'))).toEqual({
    ok: false,
    failures: [{ reason: 'foreign_file', path: join(home, 'nodes'), kind: 'file' }],
  });
});
