// Runs the built watcher on real directories. Its ssh leads to a stand-in for the guest.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { poll, sendRequest } from '../../../../src/backends/control-socket.ts';
import { buildCommand } from '../../../lab/build-command.ts';
import { checkout } from '../../../lab/checkout.ts';
import { until } from '../../../lab/until.ts';
import { needs } from '../../../setup/needs.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const bridge = `#!${process.execPath}
const socket = require('node:net').connect(__dirname + '/guest').on('close', () => process.exit());
process.stdin.pipe(socket).pipe(process.stdout);`;
/** Whole seconds, which every way of setting a time keeps exactly. */
const past = 1_700_000_000;

interface Setup {
  readonly files?: readonly string[];
  readonly prepare?: (host: (path: string) => string) => void;
  readonly share?: object;
  readonly under?: readonly string[];
}

async function openWatcher({ files = [], prepare, share, under = [] }: Setup = {}) {
  const folder = mkdtempSync('/tmp/paddock-watch-');
  const host = (path: string) => join(folder, 'src', path);
  const write = (path: string, text = 'edited') => {
    mkdirSync(dirname(host(path)), { recursive: true });
    writeFileSync(host(path), text);
  };
  for (const path of ['marker', ...files]) write(path, 'first');
  prepare?.(host);
  writeFileSync(join(folder, 'ssh'), bridge, { mode: 0o755 });
  const guest = { lines: [] as string[], lagMs: 0, seenUntilMs: 0, onRaise: (_path: string): unknown => undefined };
  const paths = (verb: string) =>
    guest.lines.filter((line) => line.startsWith(`${verb} `)).map((line) => line.split(' ').at(-1));
  const sockets = new Set<{ destroy(): void }>();
  const server = createServer((socket) => {
    sockets.add(socket.on('error', () => undefined));
    const reply = (text = '') => socket.write(`paddock-reply ${text}\n`);
    createInterface({ input: socket }).on('line', (line) => {
      const [verb, first, , path] = line.split(' ');
      guest.lines.push(line);
      if (verb === 'hello') reply(`boot-1 1.0 ${guest.seenUntilMs > 0 ? 'yes' : 'no'} ${guest.seenUntilMs}`);
      if (verb === 'time') reply(String(Date.now() - guest.lagMs));
      if (verb === 'step') guest.lagMs -= Number(first);
      if (verb === 'run') reply(line.includes('dir:/failing') ? '256' : '0');
      if (verb === 'raise') guest.onRaise(path);
      if (verb === 'step' || verb === 'finish') reply();
    });
  }).listen(join(folder, 'guest'));
  const control = join(folder, 'control');
  const [program, ...args] = [...under, process.execPath, join(checkout, 'dist', 'watcher.cjs')];
  const env = { PATH: `${folder}:${process.env['PATH']}`, HOME: folder };
  const child = spawn(program, [...args, '--paddock-watcher', control], { env, stdio: 'ignore' });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
    server.close();
    rmSync(folder, { recursive: true });
  });
  const ask = (kind: string, fields = {}) => sendRequest(control, { kind, ...fields }, 60_000);
  const config = {
    vmPid: process.pid,
    login: { uuid: randomUUID(), user: 'dba', port: 1, keysDirectory: folder },
    shares: [{ host: join(folder, 'src'), guest: '/src', raisesEvents: true, skipped: [], ...share }],
    nodeShares: [{ host: join(folder, 'src'), guest: '/src', readonly: false }],
  };
  const start = (more = {}) => ask('start', { config: { ...config, ...more } });
  /** The watcher has handled all earlier edits once it has handled a later one. */
  async function settle() {
    const count = paths('refresh').filter((path) => path === 'marker').length;
    write('marker', randomUUID());
    await until('the marker', () => paths('refresh').filter((path) => path === 'marker').length > count, 60_000);
    await ask('flush');
  }
  await poll(start, 60_000);
  // The watcher vouches for a time only after its first scan.
  const hasScanned = async () => (await start()) && guest.lines.some((line) => /^time \d/u.test(line));
  await poll(async () => (await hasScanned()) || (await ask('inspect')).exhaustedLimit, 60_000);
  const raised = () => [...new Set(paths('raise'))].filter((path) => path !== 'marker').sort();
  const disconnect = () => {
    for (const socket of sockets) socket.destroy();
  };
  return { host, write, guest, paths, raised, ask, start, settle, disconnect, child, control };
}

beforeAll(() => buildCommand());

test('skips .git, guest_dirs and ignored directories, but not ignored files, and follows .gitignore', async () => {
  const files = ['.git/HEAD', 'deps/a', 'out/a', 'pkg/out/a', 'pkg/out/sub/a', 'pkg/tmp/a', 'local/a', '.env', 'a'];
  const watcher = await openWatcher({
    files,
    share: { skipped: ['deps'] },
    prepare(host) {
      writeFileSync(host('.gitignore'), 'out/\n.env\n');
      writeFileSync(host('pkg/.gitignore'), '!out\n/tmp\n');
      mkdirSync(host('.git/info'));
      writeFileSync(host('.git/info/exclude'), 'local\n');
    },
  });
  for (const path of files) watcher.write(path);
  await watcher.settle();
  expect(watcher.raised()).toEqual(['.env', 'a', 'pkg/out/a', 'pkg/out/sub/a']);

  watcher.write('.gitignore', 'pkg/\n');
  watcher.write('out/new');
  await until('the directory that is no longer ignored', () => watcher.raised().includes('out/new'), 60_000);
  await watcher.settle();
  watcher.write('pkg/out/new');
  await watcher.settle();
  expect(watcher.raised()).not.toContain('pkg/out/new');
});

test('an edit whose modification time the guest has overwritten gets a new time and a new event', async () => {
  const watcher = await openWatcher({ files: ['a'] });
  const raisedTexts: string[] = [];
  watcher.guest.onRaise = (path) => {
    if (path !== 'a') return;
    if (raisedTexts.push(path) > 1) return;
    watcher.write('a', 'second');
    lutimesSync(watcher.host('a'), past, past);
  };
  const startedMs = Date.now();
  watcher.write('../draft', 'first!');
  lutimesSync(watcher.host('../draft'), past, past);
  renameSync(watcher.host('../draft'), watcher.host('a'));
  await until('the second event', () => raisedTexts.length > 1, 60_000);
  expect(lstatSync(watcher.host('a')).mtimeMs).toBeGreaterThanOrEqual(startedMs);
});

releaseTest('an echo raises nothing, but a new mode does', async () => {
  const watcher = await openWatcher({ files: ['a'] });
  const count = () => watcher.paths('raise').filter((path) => path === 'a').length;
  watcher.write('a');
  await watcher.settle();
  execFileSync('touch', ['-m', '-r', watcher.host('a'), watcher.host('a')]);
  await watcher.settle();
  expect(count()).toBe(1);
  chmodSync(watcher.host('a'), 0o700);
  await watcher.settle();
  expect(count()).toBe(2);
});

releaseTest('reports new trees, deletions and replaced inodes, and only refreshes a large file', async () => {
  const watcher = await openWatcher({ files: ['old/a', 'big/a'] });
  const { ino } = lstatSync(watcher.host('old/a'));
  watcher.write('new/deep/a');
  rmSync(watcher.host('old/a'));
  watcher.write('big/a', 'x'.repeat(9 * 1024 * 1024));
  await expect.poll(watcher.raised, { timeout: 60_000 }).toEqual(['.', 'big', 'new', 'new/deep', 'new/deep/a', 'old']);
  expect(watcher.guest.lines).toEqual(expect.arrayContaining([`replaced ${ino} old/a`, 'refresh big/a']));
});

releaseTest('a flush delivers the edit before it, also in a read-only share', async () => {
  const watcher = await openWatcher({ files: ['a'], share: { raisesEvents: false } });
  watcher.write('a');
  await watcher.ask('flush');
  expect([watcher.paths('refresh'), watcher.raised()]).toEqual([['a'], []]);
});

releaseTest('a flush does not wait for a file that never rests', async () => {
  const watcher = await openWatcher({ files: ['log'] });
  watcher.guest.onRaise = () => watcher.write('log', randomUUID());
  watcher.write('log');
  await watcher.ask('flush');
  expect(watcher.paths('raise').length).toBeLessThan(10);
});

releaseTest('a directory that becomes a link does not lead out of the share', async () => {
  const watcher = await openWatcher({ files: ['sub/a', '../outside/a'] });
  await watcher.ask('hold', { pid: process.pid });
  watcher.write('sub/a');
  await watcher.ask('flush');
  renameSync(watcher.host('sub'), watcher.host('../away'));
  symlinkSync('../outside', watcher.host('sub'));
  await watcher.start();
  await watcher.settle();
  expect(watcher.paths('refresh')).toContain('sub/a');
  expect(watcher.raised()).toEqual(['.']);
});

releaseTest('a hold lasts until the next start or the end of its process, and loses nothing', async () => {
  const watcher = await openWatcher({ files: ['a', 'b'] });
  const holder = spawn('sleep', ['600']);
  onTestFinished(() => void holder.kill());
  for (const [name, release] of [
    ['a', () => watcher.start()],
    ['b', () => holder.kill()],
  ] as const) {
    await watcher.ask('hold', { pid: holder.pid });
    watcher.write(name);
    await watcher.ask('flush');
    expect(watcher.raised()).not.toContain(name);
    await release();
    await until(name, () => watcher.raised().includes(name), 60_000);
  }
});

releaseTest('a guest that returns to an earlier time gets the edits since then again', async () => {
  const watcher = await openWatcher({ files: ['a', 'b'] });
  await sleep(50);
  watcher.guest.seenUntilMs = Date.now() - 20;
  watcher.write('a');
  await watcher.settle();
  watcher.guest.lines.length = 0;
  watcher.disconnect();
  await expect.poll(watcher.raised, { timeout: 60_000 }).toEqual(['a']);
});

releaseTest('events wait while Git rebases', async () => {
  const watcher = await openWatcher({ files: ['a', '.git/rebase-merge/done'] });
  watcher.write('.git/index');
  watcher.write('a');
  await until('the event', () => watcher.raised().includes('a'), 60_000);
  expect(Date.now() - lstatSync(watcher.host('.git/index')).mtimeMs).toBeGreaterThan(1_900);
});

releaseTest('sets the clock unless it is kept in this boot', async () => {
  const watcher = await openWatcher();
  await watcher.ask('hold', { pid: process.pid });
  for (const [bootId, isKept] of [
    [null, true],
    ['boot-1', true],
    ['boot-0', false],
  ] as const) {
    watcher.guest.lagMs = 60_000;
    await watcher.start({ keptClock: { bootId } });
    await watcher.ask('flush');
    expect(watcher.guest.lagMs > 1_000, String(bootId)).toBe(isKept);
  }
});

releaseTest('reports an overflow of the queue, and finds the edit that it hid', async () => {
  const watcher = await openWatcher({ files: ['a', 'b', 'hidden'] });
  const queueLength = Number(execFileSync('cat', ['/proc/sys/fs/inotify/max_queued_events']));
  watcher.child.kill('SIGSTOP');
  for (let index = 0; index < queueLength + 100; index += 1) lutimesSync(watcher.host('ab'[index % 2]), past, index);
  watcher.write('hidden');
  watcher.child.kill('SIGCONT');
  await until('the hidden edit', () => watcher.raised().includes('hidden'), 60_000);
  expect(await watcher.ask('inspect')).toMatchObject({ hasOverflowed: true });
});

const withFewWatches = ['unshare', '-Ur', 'sh', '-c', 'echo 2 >/proc/sys/user/max_inotify_watches && exec "$@"', 'sh'];
const canLimit = spawnSync(withFewWatches[0], [...withFewWatches.slice(1), 'true']).status === 0;

releaseTest('reports an exhausted limit, and polls meanwhile', needs('user namespaces', canLimit), async () => {
  const files = ['a/f', 'b/f', 'c/f'];
  const watcher = await openWatcher({ files, under: withFewWatches });
  await expect.poll(() => watcher.ask('inspect')).toMatchObject({ exhaustedLimit: 'max_user_watches' });
  for (const path of files) watcher.write(path);
  await expect.poll(watcher.raised, { timeout: 60_000 }).toEqual(expect.arrayContaining(files));
});

releaseTest('refuses the settings of another VM', async () => {
  const watcher = await openWatcher();
  expect(await watcher.start({ vmPid: 1 })).toBeNull();
  expect(existsSync(watcher.control)).toBe(true);
});

test('the upkeep before a command succeeds only if the guest has done it', async () => {
  const { ask } = await openWatcher();
  const run = (task) => ask('upkeep', { tasks: [task] });
  expect(await Promise.all(['fresh:/src', 'dir:/failing'].map(run))).toEqual([{ isDone: true }, { isDone: false }]);
  await ask('hold', { pid: process.pid });
  expect(await run('fresh:/src')).toEqual({ isDone: false });
});

test('a worktree that the host adds gets its placeholder without a command', async () => {
  const { host, write, guest, start } = await openWatcher({ files: ['.git/HEAD', '.git/objects/x', '../fix/.git'] });
  write('.git/worktrees/fix/gitdir', `${host('../fix/.git')}\n`);
  await start();
  await expect.poll(() => guest.lines.join('\n'), { timeout: 60_000 }).toContain(`place:${host('../fix/.git')}`);
});
