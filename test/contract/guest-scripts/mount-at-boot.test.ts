/** @module-tag optional */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { damagedExt4, foreign, unrepairableExt4 } from '../../lab/disks/disk-contents.ts';
import { canUseLoopDevices, type DiskFixture, openDiskFixture, unmountPatiently } from './disk-fixture.ts';
import { sampleRows } from '../../setup/tiers.ts';
import { needs } from '../../setup/needs.ts';

const present = canUseLoopDevices();

let bench: DiskFixture;

/** A disk that was set up once, so that the guest mounts it at every boot. */
beforeEach(() => {
  if (!present) return;
  bench = openDiskFixture({ sizeMib: 16 });
  bench.setUp();
  writeFileSync(join(bench.path, 'kept'), 'mine');
  bench.unmount();
});
afterEach(() => {
  if (present) bench.close();
});

function fill(content: (file: string) => void): string {
  const handle = openSync(bench.file, 'r+');
  writeSync(handle, Buffer.alloc(16 * 1024 * 1024));
  closeSync(handle);
  content(bench.file);
  return bench.digest();
}

describe('at boot a data disk', needs('root and loop devices', present), () => {
  it('that is intact is mounted once', () => {
    expect([bench.boot(), bench.isMounted()]).toEqual(['0', true]);
    expect(readFileSync(join(bench.path, 'kept'), 'utf8')).toBe('mine');
    expect(execFileSync('findmnt', ['-no', 'OPTIONS', bench.path], { encoding: 'utf8' })).toContain('discard');
    expect(bench.boot()).toBe('0');
    bench.unmount();
    expect(bench.isMounted()).toBe(false);
  });

  it.each(
    sampleRows(2, [
      ['is damaged', damagedExt4, /^\/data: mount: /u],
      // A mount attempt would record errors in the superblock.
      ['has lost its journal', unrepairableExt4, /^\/data: mount: /u],
      ['holds swap by now', foreign.swap, /^\/data: its disk holds swap, so it is not mounted/u],
      ['has been wiped', () => undefined, /^\/data: its disk holds no recognized file system, so it is not mounted/u],
    ]),
  )('that %s is neither mounted nor modified', (_what, content, why) => {
    const before = fill(content);
    expect(bench.boot()).toMatch(why);
    expect(bench.boot()).toMatch(/\n32$/u);
    expect([bench.isMounted(), bench.digest()]).toEqual([false, before]);
  });

  it('that is missing leaves a directory that root cannot write, until the disk has another path', () => {
    const files = ['new', 'app/new', 'app/rows'].map((name) => join(bench.path, name));
    const writable = () => files.filter((file) => spawnSync('sh', ['-c', ': >>"$0"', file]).status === 0);
    mkdirSync(join(bench.path, 'app'));
    writeFileSync(files[2], '');
    for (const name of ['bin/chattr', 'var/paddock']) rmSync(join(bench.root, name), { recursive: true });
    bench.setUp({ blank: false });
    const onDisk = writable();
    unmountPatiently(bench.path);
    const beneath = writable();
    // The setup leaves the disk's next mount point unsealed, so that the fixture can delete it.
    bench.wrap('chattr', '[ "$1" = +i ] || PATH=${PATH#*:} exec chattr "$@"');
    bench.setUp({ blank: false, path: join(bench.root, 'other') });
    expect([onDisk, beneath, writable()]).toEqual([[files[0]], [], files]);
  });

  it('waits for a running setup', async () => {
    const finished = join(bench.root, 'setup-finished');
    // The setup ends a second after the mount helper has opened the lock file, so that the helper finds it locked.
    const isWaiting = 'ls -l /proc/[0-9]*/fd 2>/dev/null | grep -q "9 -> ${0%/*}/run-paddock.lock"';
    const setup = [
      'sh',
      '-c',
      `echo held; until ${isWaiting} || [ ! -d "\${0%/*}" ]; do sleep 0.1; done; sleep 1; touch "$0"`,
      finished,
    ];
    const holder = spawn('flock', [join(bench.root, 'run-paddock.lock'), ...setup]);
    await once(holder.stdout, 'data');
    expect(bench.boot()).toBe('0');
    expect(existsSync(finished)).toBe(true);
  });

  it('times out on a hung setup and can be mounted afterward', async () => {
    bench.hurry();
    const holder = spawn('flock', [join(bench.root, 'run-paddock.lock'), 'sh', '-c', 'echo held; exec sleep 1000'], {
      detached: true,
    });
    await once(holder.stdout, 'data');
    const before = bench.digest();
    expect(bench.boot()).toBe(
      '/data: another operation has held the disk lock for 1 s, so the disk stays unmounted until the next paddock up\n32',
    );
    expect([bench.isMounted(), bench.digest()]).toEqual([false, before]);
    // The child of `flock` inherits the lock.
    process.kill(-(holder.pid ?? 0), 'SIGKILL');
    await once(holder, 'close');
    expect([bench.boot(), bench.isMounted()]).toEqual(['0', true]);
  });

  it('is mounted the same way after fstab was overwritten', () => {
    writeFileSync(join(bench.root, 'etc/fstab'), '# by hand\n');
    bench.setUp({ blank: false });
    expect(readFileSync(join(bench.root, 'etc/fstab'), 'utf8')).toBe(
      `# by hand\n# paddock begin\n/dev/disk/by-id/virtio-serial ${bench.path} paddock discard,nofail 0 0\n# paddock end\n`,
    );
  });
});
