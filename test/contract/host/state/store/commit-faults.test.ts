import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it, onTestFinished, type TestContext } from 'vitest';
import { checkErasable } from '../../../../../src/host/state/lab-directory.ts';
import { type CommitPoint, removeReserveFile, isReserveFile } from '../../../../../src/host/state/commit.ts';
import { bundleScript } from '../../../../fakes/bundle-script.ts';
import { modelDocument } from '../../../../fakes/model-document.ts';
import { temporaryHome } from '../../../../fakes/temporary-home.ts';
import { firstRows, sampleRows } from '../../../../setup/tiers.ts';
import { valueOf } from '../../../../unit/engine/lab.ts';
import { openFileStore } from './open-file-store.ts';
import { commit } from './store-contract.ts';

function failingAt(point: CommitPoint, code: string) {
  return {
    before: (reached: CommitPoint) => {
      if (reached === point) throw Object.assign(new Error(code), { code });
    },
  };
}

/** Mounts a small file system until the test ends. Skips the test if mounting is not possible. */
function smallDisk(options: string, context: TestContext): string {
  const mountPoint = temporaryHome('small disk');
  mkdirSync(mountPoint, { recursive: true });
  if (spawnSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', mountPoint]).status !== 0) {
    context.skip('cannot mount a small file system here: needs root');
  }
  // Another process that looks at the mount makes it busy for a moment.
  onTestFinished(() => void execFileSync('umount', ['--lazy', mountPoint]));
  return mountPoint;
}

function names(home: string): readonly string[] {
  return readdirSync(join(home, 'state')).filter((name) => !isReserveFile(name));
}

describe('a commit that fails', () => {
  it.each([
    ['write', 'ENOSPC', 'disk_full'],
    ['sync', 'EDQUOT', 'disk_full'],
    ['sync', 'EIO', 'file_error'],
    ['link', 'EACCES', 'file_error'],
  ] as const)('at %s with %s reports %s and keeps the previous state', async (point, code, reason) => {
    const home = temporaryHome();
    const base = await commit(openFileStore(home), null);
    const result = await openFileStore(home, { faults: failingAt(point, code) }).commit(base, base);
    expect(result).toMatchObject({ ok: false, failures: [{ reason, path: join(home, 'state') }] });
    expect(names(home)).toEqual(['0000000001.json']);
    expect(await openFileStore(home).read()).toEqual({ ok: true, value: base });
  });

  it('to sync the directory is published but not durable', async () => {
    const home = temporaryHome();
    const base = await commit(openFileStore(home), null);
    const result = await openFileStore(home, { faults: failingAt('sync_folder', 'EIO') }).commit(base, base);
    expect(result).toEqual({
      ok: false,
      failures: [{ reason: 'state_not_durable', folder: join(home, 'state'), problem: 'EIO' }],
    });
    expect(await openFileStore(home).read()).toMatchObject({ ok: true, value: { version: 2 } });
  });

  it('on a full file system reports the mount point and succeeds once space is freed', async (context) => {
    const mountPoint = smallDisk('size=512k', context);
    const home = join(mountPoint, 'home');
    const base = await commit(openFileStore(home), null);
    fill(join(mountPoint, 'ballast'));
    const full = await openFileStore(home).commit(base, modelDocument(4));
    expect(full).toEqual({ ok: false, failures: [{ reason: 'disk_full', path: join(home, 'state'), mountPoint }] });
    expect(await openFileStore(home).read()).toEqual({ ok: true, value: base });
    rmSync(join(mountPoint, 'ballast'));
    expect((await openFileStore(home).commit(base, modelDocument(4))).ok).toBe(true);
  });

  it('on a full file system deletes the oldest versions if allowed, but never its base', async (context) => {
    const mountPoint = smallDisk('size=512k', context);
    const home = join(mountPoint, 'home');
    const store = openFileStore(home);
    let base = await commit(store, null);
    while (base.version < 6) base = await commit(store, base);
    while (removeReserveFile(join(home, 'state')));
    fill(join(mountPoint, 'ballast'));
    for (let count = 0; count < 20; count += 1) {
      const before = names(home);
      expect(await store.commit(base, base)).toMatchObject({ failures: [{ reason: 'disk_full' }] });
      expect(names(home)).toEqual(before);
      base = valueOf(await store.commit(base, base, { whenFull: 'delete_old_versions' }));
      expect(names(home)).toEqual([...before.slice(1), `${String(base.version).padStart(10, '0')}.json`]);
    }
    const large = { ...base, ...modelDocument(40) };
    expect(await store.commit(base, large, { whenFull: 'delete_old_versions' })).toMatchObject({
      failures: [{ reason: 'disk_full', mountPoint }],
    });
    expect(names(home)).toEqual([`${String(base.version).padStart(10, '0')}.json`]);
    expect(await openFileStore(home).read()).toEqual({ ok: true, value: base });
  });
});

describe('with a single stored state version', () => {
  it.for(
    firstRows(1, [
      ['bytes', 'size=512k'],
      ['files', 'size=4m,nr_inodes=100'],
    ] as const),
  )('teardown commits succeed on a file system without %s', async ([what, options], context) => {
    const mountPoint = smallDisk(options, context);
    const home = join(mountPoint, 'home');
    const store = openFileStore(home);
    let base = await commit(store, null);
    if (what === 'bytes') fill(join(mountPoint, 'ballast'));
    else fillNames(mountPoint);
    for (let count = 0; count < 20; count += 1) {
      expect(await store.commit(base, base)).toMatchObject({ failures: [{ reason: 'disk_full' }] });
      base = valueOf(await store.commit(base, base, { whenFull: 'delete_old_versions' }));
    }
    // The reserve is recreated once there is free space.
    for (const name of readdirSync(mountPoint)) if (name !== 'home') rmSync(join(mountPoint, name));
    for (let count = 0; count < 6; count += 1) base = valueOf(await store.commit(base, base));
    expect(readdirSync(join(home, 'state')).filter(isReserveFile)).toHaveLength(8);
    expect(await store.discard(base)).toMatchObject({ ok: true });
    expect(readdirSync(mountPoint)).toEqual([]);
  });

  it('releases only the reserve unless more is requested', async () => {
    const home = temporaryHome();
    let base = await commit(openFileStore(home), null);
    base = await commit(openFileStore(home), base);
    const full = openFileStore(home, { faults: failingAt('write', 'ENOSPC') });
    expect(await full.commit(base, base, { whenFull: 'delete_reserve' })).toMatchObject({
      failures: [{ reason: 'disk_full' }],
    });
    expect(readdirSync(join(home, 'state'))).toEqual(['0000000001.json', '0000000002.json']);
  });
});

function fillNames(directory: string): void {
  try {
    for (let count = 0; count < 1000; count += 1) writeFileSync(join(directory, `ballast-${count}`), '');
  } catch {
    // The file system is now full, as intended.
  }
}

function fill(path: string): void {
  try {
    writeFileSync(path, Buffer.alloc(1 << 20));
  } catch {
    // The file system is now full, as intended.
  }
}

describe('a writer that is killed', () => {
  let script = '';
  beforeAll(async () => {
    const bundled = await bundleScript('test/contract/host/state/store/killed-writer.program.ts');
    script = bundled.path;
    return bundled.remove;
  });

  const points = ['write', 'sync', 'link', 'check', 'sync_folder', 'prune', 'done'] as const;

  it.each(sampleRows(3, points))('at %s leaves the old or new state, and blocks no commit or purge', async (point) => {
    const [home, purged] = [temporaryHome(), temporaryHome()];
    for (const each of [home, purged]) {
      await commit(openFileStore(each), null);
      await expect(promisify(execFile)('node', [script, each, point])).rejects.toMatchObject({ signal: 'SIGKILL' });
    }
    const state = valueOf(await openFileStore(home).read());
    expect(state.version).toBe(['check', 'sync_folder', 'prune', 'done'].includes(point) ? 2 : 1);
    // With so few versions retained, a leftover is deleted one commit after its version number is used.
    const [next, last] = [openFileStore(home, { keep: 5 }), openFileStore(home, { keep: 5 })];
    await commit(last, await commit(next, state));
    expect(names(home).filter((name) => name.startsWith('.'))).toEqual([]);

    expect(await checkErasable({ absolute: (path) => join(purged, path) }, [])).toEqual({ ok: true, value: undefined });
    const store = openFileStore(purged);
    expect(await store.discard(valueOf(await store.read()))).toEqual({ ok: true, value: undefined });
    expect(existsSync(purged)).toBe(false);
  });
});
