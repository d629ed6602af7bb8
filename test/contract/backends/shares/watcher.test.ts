// Runs the built service with a watcher on real directories. Its ssh and its monitor lead to stand-ins.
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
  readFileSync,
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
import { sendRequest } from '../../../../src/backends/service-protocol/messages.ts';
import { serviceBuild } from '../../../../src/backends/service-protocol/calls.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { buildCommand } from '../../../lab/build-command.ts';
import { checkout } from '../../../lab/checkout.ts';
import { callService } from '../../../lab/processes/lab-service.ts';
import { until } from '../../../lab/until.ts';
import { needs } from '../../../setup/needs.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { poll } from '../../../../src/backends/process/poll.ts';

const bridge = `#!${process.execPath}
if (process.argv.includes('-O')) process.exit();
if (process.argv.includes('-M')) require('node:fs').writeFileSync('ssh', '');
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
  const guest = {
    lines: [] as string[],
    /** How far the clock is behind, and how much of that the guest has spent without running. */
    lagMs: 0,
    pausedMs: 0,
    seenUntilMs: 0,
    mounts: 0,
    /** Follows the greeting in the same write. */
    firstEvent: '',
    outcome: 'done',
    /** The output of each task of the upkeep. */
    taskOutput: '',
    onRaise: (_path: string): unknown => undefined,
  };
  const scripts = (name: string) => guest.lines.filter((line) => line.startsWith('run ') && line.includes(name));
  const paths = (verb: string) =>
    guest.lines.filter((line) => line.startsWith(`${verb} `)).map((line) => line.split(' ').at(-1));
  const sockets = new Set<{ destroy(): void; write(text: string): void }>();
  const server = createServer((socket) => {
    sockets.add(socket.on('error', () => undefined));
    const reply = (text = '') => socket.write(`paddock-reply ${text}\n`);
    const outcomes: string[] = [];
    createInterface({ input: socket }).on('line', (line) => {
      const [verb, first, second, , path] = line.split(' ');
      guest.lines.push(verb === 'run' ? line.replaceAll("'", '') : line);
      if (verb === 'hello')
        reply(`boot-1 1.0 ${guest.seenUntilMs > 0 ? 'yes' : 'no'} ${guest.seenUntilMs}${guest.firstEvent}`);
      if (verb === 'time') reply(`${Date.now() - guest.lagMs} ${(performance.now() - guest.pausedMs) / 1000}`);
      if (verb === 'run' && first === 'step_clock') guest.lagMs -= Number(second);
      if (verb === 'run') reply(`${guest.taskOutput};`.repeat(line.split("' failed'").length - 1));
      if (verb === 'mounts') reply(String(guest.mounts));
      if (verb === 'raise') guest.onRaise(path);
      if (verb === 'raise') outcomes.push(`${first}:${guest.outcome}`);
      if (verb === 'finish') reply(outcomes.splice(0).join(' '));
    });
  }).listen(join(folder, 'guest'));
  const monitors = new Set<{ write(text: string): void }>();
  const monitor = createServer((socket) => {
    monitors.add(socket.on('error', () => undefined));
    socket.write('{"QMP":{"version":{},"capabilities":[]}}\n');
    socket.on('data', (request) => socket.write(`{"return":{},"id":"${JSON.parse(String(request)).id}"}\n`));
  }).listen(join(folder, 'monitor'));
  const control = join(folder, 'control');
  const [program, ...args] = [...under, process.execPath, join(checkout, 'dist', 'service.cjs')];
  const env = { PATH: `${folder}:${process.env['PATH']}`, HOME: folder };
  const child = spawn(program, [...args, '--paddock-service', control], { env, stdio: 'ignore' });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
    server.close();
    monitor.close();
    rmSync(folder, { recursive: true });
  });
  const vm = { uuid: randomUUID(), monitor: join(folder, 'monitor'), log: join(folder, 'log') };
  const ask = (method: string, fields = {}) => callService(control, 'askWatcher', { ...vm, method, ...fields });
  const config = {
    login: { uuid: vm.uuid, user: 'dba', port: 1, keysDirectory: folder, socket: join(folder, 'run/lab/ssh') },
    shares: [
      {
        ...{ host: join(folder, 'src'), guest: '/src', readonly: false, guestDirs: [], covered: [], tag: 'share' },
        ...{ identity: `${lstatSync(host('')).dev}:${lstatSync(host('')).ino}`, isUsable: true },
        ...{ raisesEvents: true, isPolled: false, isCached: false, gitTag: null, ...share },
      },
    ],
    gitEnvironment: { HOME: folder },
  };
  const script = join(checkout, 'dist', 'watcher.cjs');
  const start = (more = {}) => callService(control, 'startWatcher', { vm, script, config: { ...config, ...more } });
  /** The watcher has handled all earlier edits once it has handled a later one. */
  async function settle() {
    const count = paths('raise').filter((path) => path === 'marker').length;
    write('marker', randomUUID());
    await until('the marker', () => paths('raise').filter((path) => path === 'marker').length > count, 60_000);
    await ask('prepare');
  }
  await poll(async () => (await start()) === null, 60_000);
  // The watcher vouches for a time only after its first scan.
  const hasScanned = () => guest.lines.some((line) => /^time \d/u.test(line));
  await poll(async () => hasScanned() || (await ask('inspect')).exhaustedLimit, 60_000);
  const raised = () => [...new Set(paths('raise'))].filter((path) => path !== 'marker').sort();
  const disconnect = () => {
    for (const socket of sockets) socket.destroy();
  };
  const report = (event: string) => sockets.forEach((socket) => socket.write(`paddock-event ${event}\n`));
  const ports = async () => (await callService(control, 'listAutoPorts', { ...vm, knownAtMs: null }))?.ports;
  const emit = (event: string) => monitors.forEach((socket) => socket.write(`{"event":"${event}"}\n`));
  const startPorts = (more = {}) =>
    start({ autoPorts: { home: folder, labs: { defaultHome: folder, parents: [] }, node: 'dev', ...more } });
  const controls = { ask, start, startPorts, settle, disconnect, report, emit };
  return { ...controls, host, write, guest, paths, scripts, raised, child, ports, control };
}

beforeAll(() => buildCommand());

test('skips .git, guest_dirs and ignored directories, but not ignored files, and follows .gitignore', async () => {
  const files = ['.git/HEAD', 'deps/a', 'out/a', 'pkg/out/a', 'pkg/out/sub/a', 'pkg/tmp/a', 'local/a', '.env', 'a'];
  const watcher = await openWatcher({
    files,
    share: { guestDirs: ['deps'] },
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

test('an edit that keeps the size and the time raises an event, and its file keeps that time', async () => {
  const watcher = await openWatcher({ files: ['a'] });
  let count = 0;
  watcher.guest.onRaise = (path) => {
    if (path !== 'a' || (count += 1) > 1) return;
    watcher.write('a', 'second');
    lutimesSync(watcher.host('a'), past, past);
  };
  watcher.write('../draft', 'first!');
  lutimesSync(watcher.host('../draft'), past, past);
  renameSync(watcher.host('../draft'), watcher.host('a'));
  await until('the second event', () => count > 1, 60_000);
  await watcher.settle();
  expect(lstatSync(watcher.host('a')).mtimeMs).toBe(past * 1000);
});

releaseTest('an echo raises nothing, but a new mode does', async () => {
  const watcher = await openWatcher({ files: ['a'] });
  const count = () => watcher.paths('raise').filter((path) => path === 'a').length;
  watcher.guest.outcome = 'echo';
  watcher.write('a');
  await watcher.settle();
  execFileSync('touch', ['-m', '-r', watcher.host('a'), watcher.host('a')]);
  await watcher.settle();
  expect(count()).toBe(1);
  chmodSync(watcher.host('a'), 0o600);
  await watcher.settle();
  expect(count()).toBe(2);
});

releaseTest('reports new trees, deletions and replaced inodes', async () => {
  const watcher = await openWatcher({ files: ['old/a'] });
  const { ino } = lstatSync(watcher.host('old/a'));
  watcher.write('new/deep/a');
  rmSync(watcher.host('old/a'));
  await expect.poll(watcher.raised, { timeout: 60_000 }).toEqual(['.', 'new', 'new/deep', 'new/deep/a', 'old']);
  expect(watcher.guest.lines).toContain(`replaced ${ino} old/a`);
});

releaseTest('looks for the programs that miss a new directory, unless it is hidden', async () => {
  const { host, scripts } = await openWatcher({ files: ['.cache/a'] });
  for (const path of ['.vite', '.cache/deps', 'pages']) mkdirSync(host(path));
  await expect.poll(() => scripts('find_unwatched'), { timeout: 60_000 }).toEqual(['run find_unwatched /src/pages']);
});

releaseTest('a program is opened only after it has rested, and never gets a chown', async () => {
  const watcher = await openWatcher({ files: ['run'], prepare: (host) => chmodSync(host('run'), 0o755) });
  watcher.write('run');
  await until('the event', () => watcher.raised().includes('run'), 60_000);
  expect(Date.now() - lstatSync(watcher.host('run')).ctimeMs).toBeGreaterThan(290);
  expect(watcher.guest.lines).toContainEqual(expect.stringMatching(/^raise \d+ 1 0 run$/u));
});

releaseTest(
  'a command refreshes the ignored files of a cached share, and a repository there gets its mount',
  async () => {
    const share = { isCached: true, gitTag: 'git' };
    const watcher = await openWatcher({
      files: ['out/a'],
      share,
      prepare: (host) => writeFileSync(host('.gitignore'), 'out'),
    });
    watcher.write('out/a');
    await watcher.ask('prepare');
    expect([watcher.paths('refresh').includes('out/a'), watcher.raised()]).toEqual([true, []]);
    execFileSync('git', ['init', '-q', watcher.host('out/deep/er')]);
    await expect
      .poll(() => watcher.scripts('mount_git_directory git out/deep/er/.git'), { timeout: 60_000 })
      .not.toEqual([]);
  },
);

releaseTest('the preparation of a command delivers the edit before it, also in a read-only share', async () => {
  const watcher = await openWatcher({ files: ['a'], share: { raisesEvents: false, isCached: true } });
  watcher.write('a');
  await watcher.ask('prepare');
  expect([watcher.paths('refresh'), watcher.raised()]).toEqual([['a'], []]);
});

releaseTest('the preparation of a command does not wait for a file that never rests', async () => {
  const watcher = await openWatcher({ files: ['log'] });
  watcher.guest.onRaise = () => watcher.write('log', randomUUID());
  watcher.write('log');
  await watcher.ask('prepare');
  expect(watcher.paths('raise').length).toBeLessThan(10);
});

releaseTest('a directory that becomes a link does not lead out of the share', async () => {
  const watcher = await openWatcher({ files: ['sub/a', '../outside/a'], share: { isCached: true } });
  await watcher.ask('hold', { pid: process.pid });
  watcher.write('sub/a');
  await watcher.ask('prepare');
  renameSync(watcher.host('sub'), watcher.host('../away'));
  symlinkSync('../outside', watcher.host('sub'));
  await watcher.start();
  await watcher.settle();
  expect(watcher.paths('refresh')).toContain('sub/a');
  expect(watcher.raised()).toEqual(['.', 'sub']);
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
    await watcher.ask('prepare');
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

releaseTest('makes up for a pause unless the clock is kept in this boot, and leaves a clock that was set', async () => {
  const watcher = await openWatcher();
  const checks = () => watcher.paths('time').length;
  for (const [bootId, pausedMs, isLeft] of [
    [null, 60_000, true],
    ['boot-1', 60_000, true],
    ['boot-0', 60_000, false],
    ['boot-0', 0, true],
  ] as const) {
    await watcher.ask('hold', { pid: process.pid });
    const [count, lagMs] = [checks(), watcher.guest.lagMs];
    watcher.guest.lagMs += 60_000;
    watcher.guest.pausedMs += pausedMs;
    await watcher.start({ keptClock: { bootId } });
    await until('a check of the clock', () => checks() > count, 60_000);
    await watcher.ask('prepare');
    expect(watcher.guest.lagMs - lagMs > 1_000, `${bootId} ${pausedMs}`).toBe(isLeft);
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

releaseTest('sends nothing while nothing changes, and makes up for a pause of the VM or of the host', async () => {
  const { guest, child, emit, settle } = await openWatcher({ files: ['.git/HEAD'], share: { guestDirs: ['deps'] } });
  await settle();
  const isQuiet = async () => {
    const count = guest.lines.length;
    await sleep(7_000);
    return guest.lines.length === count;
  };
  expect((await isQuiet()) || (await isQuiet())).toBe(true);
  const sleepHost = async () => {
    child.kill('SIGSTOP');
    await sleep(4_000);
    child.kill('SIGCONT');
  };
  for (const wake of [() => emit('RESUME'), sleepHost]) {
    guest.lagMs += 60_000;
    guest.pausedMs += 60_000;
    await wake();
    await expect.poll(() => guest.lagMs, { timeout: 60_000 }).toBeLessThan(1_000);
  }
});

releaseTest('forwards a listener that the guest reports with its greeting, until the session ends', async () => {
  const { guest, startPorts, ports, disconnect } = await openWatcher();
  guest.firstEvent = '\npaddock-event listening 0100007F:2AF9';
  await startPorts();
  await expect.poll(ports, { timeout: 60_000 }).toMatchObject([{ guestAddress: '127.0.0.1', guestPort: 11_001 }]);
  guest.firstEvent = '';
  disconnect();
  await expect.poll(ports, { timeout: 60_000 }).toEqual([]);
});

releaseTest('the service logs and returns an exception, and outlives one that nothing catches', async () => {
  const folder = temporaryDirectory('paddock-service-');
  const [preload, log] = [join(folder, 'preload.cjs'), join(folder, 'log')];
  writeFileSync(preload, `process.on('SIGUSR2', () => { throw new Error('unforeseen'); });`);
  const under = ['sh', '-c', `NODE_OPTIONS=--require=${preload} exec "$@" 2>${log}`, 'sh'];
  const { control, child, ask } = await openWatcher({ under });
  const request = { protocol: serviceBuild(), name: 'configureSwitch', value: { ports: null, hosts: {} } };
  expect(await sendRequest(control, request, 60_000)).toMatchObject({ message: { error: expect.any(String) } });
  child.kill('SIGUSR2');
  await expect.poll(() => readFileSync(log, 'utf8'), { timeout: 60_000 }).toMatch(/configureSwitch.*unforeseen/su);
  expect(await ask('inspect')).toMatchObject({ loginProblem: null });
});

test('a command learns what the upkeep could not do, and must do it itself during a hold', async () => {
  const { ask, guest } = await openWatcher({ share: { guestDirs: ['deps'] } });
  expect(await ask('prepare')).toMatchObject({ upkeep: [] });
  Object.assign(guest, { mounts: 1, taskOutput: 'failed' });
  expect(await ask('prepare')).toMatchObject({ upkeep: [{ kind: 'failed', path: '/src/deps' }] });
  await ask('hold', { pid: process.pid });
  expect(await ask('prepare')).toBeNull();
});

releaseTest(
  "a change of the guest's mount table alone repeats the upkeep, and a mount point returns with its parents",
  async () => {
    const { host, guest, scripts, report } = await openWatcher({ share: { guestDirs: ['api/deps'] } });
    guest.lines.length = 0;
    guest.mounts = 1;
    report('mounts');
    await until('the upkeep', () => scripts('mount_guest_dir dba /src/api/deps').length > 0, 60_000);
    rmSync(host('api'), { recursive: true });
    await expect.poll(() => existsSync(host('api/deps')), { timeout: 60_000 }).toBe(true);
  },
);

releaseTest('a checkout that was moved away is not created again, and has events when it is back', async () => {
  const watcher = await openWatcher({ files: ['sub/a'], share: { guestDirs: ['deps'] } });
  renameSync(watcher.host(''), watcher.host('../away'));
  await watcher.ask('prepare');
  expect(existsSync(watcher.host(''))).toBe(false);
  mkdirSync(watcher.host(''));
  await watcher.ask('prepare');
  expect(existsSync(watcher.host('deps'))).toBe(false);
  renameSync(watcher.host('../away'), watcher.host(''));
  watcher.write('sub/a');
  await until('the event', () => watcher.raised().includes('sub/a'), 60_000);
});

releaseTest('a worktree that the host adds gets its placeholder without a command', async () => {
  const { host, write, guest } = await openWatcher({ files: ['.git/HEAD', '.git/objects/x', '../fix/.git'] });
  write('.git/worktrees/fix/gitdir', `${host('../fix/.git')}\n`);
  await expect
    .poll(() => guest.lines.join('\n'), { timeout: 60_000 })
    .toContain(`create_placeholder dba ${host('../fix/.git')}`);
});
