import { execFileSync } from 'node:child_process';
import { lstatSync, mkdirSync, readdirSync, renameSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { checkErasable, listNodeDirectories } from '../../../../../src/host/state/lab-directory.ts';
import { ensureDirectory } from '../../../../../src/host/files/atomic-write.ts';
import { modelDocument } from '../../../../fakes/model-document.ts';
import { temporaryHome } from '../../../../fakes/temporary-home.ts';
import { openFileStore } from './open-file-store.ts';
import { commit } from './store-contract.ts';

function file(home: string, version: number): string {
  return join(home, 'state', `${String(version).padStart(10, '0')}.json`);
}

async function homeWith(versions: number): Promise<string> {
  const home = temporaryHome();
  let base = await commit(openFileStore(home), null);
  while (base.version < versions) base = await commit(openFileStore(home), base);
  return home;
}

/** Entries that can occupy the path of a state file. Each is created at an unused path. */
const foreignEntries: readonly (readonly [string, (path: string) => void | Promise<void>])[] = [
  [
    'named pipe',
    (path) => {
      execFileSync('mkfifo', [path]);
    },
  ],
  [
    'folder',
    (path) => {
      mkdirSync(path);
    },
  ],
  [
    'symlink',
    (path) => {
      symlinkSync('0000000001.json', path);
    },
  ],
  [
    'socket',
    async (path) => {
      // A relative path fits the socket path limit, and the socket file outlives the server.
      const server = createServer();
      const here = process.cwd();
      process.chdir(join(path, '..'));
      await new Promise<void>((done) => server.listen(path.slice(path.lastIndexOf('/') + 1), done));
      process.chdir(here);
      renameSync(path, `${path}.kept`);
      await new Promise((done) => server.close(done));
      renameSync(`${path}.kept`, path);
    },
  ],
];

describe.each(foreignEntries)('a %s in place of the newest version', (kind, make) => {
  it('is reported, hides no older version, and can be superseded only by a rebuild', async () => {
    const home = await homeWith(2);
    const store = openFileStore(home, { keep: 2 });
    await make(file(home, 3));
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
    await make(file(home, 2));
    expect(await store.commit(base.value, modelDocument())).toMatchObject({ failures: [{ reason: 'state_stale' }] });
  });

  it('is also reported in place of a lab subdirectory', async () => {
    const home = temporaryHome();
    mkdirSync(home);
    const nodes = join(home, 'nodes');
    await make(nodes);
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
