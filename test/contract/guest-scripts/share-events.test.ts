// Runs the Python server of file events on the host's own kernel. `/` stands for the share.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, lstatSync, mkdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';

const guestFile = (name: string) => join(checkout, 'qemu', 'guest', name);
const python = ['/usr/bin/python3', '-I', '-S'] as const;
const hasIoUring =
  spawnSync(python[0], [
    '-c',
    'import ctypes as c; exit(c.CDLL(None).syscall(425, 1, c.create_string_buffer(120)) < 0)',
  ]).status === 0;

/** Prints the name and the kind of each event in a directory. */
const watchProgram = `
import ctypes, os, struct, sys
libc = ctypes.CDLL(None)
inotify = libc.inotify_init()
libc.inotify_add_watch(inotify, sys.argv[1].encode(), 0x10E)
print("ready", flush=True)
while True:
    data = os.read(inotify, 65536)
    while data:
        mask, length = struct.unpack_from("4xI4xI", data)
        kind = {2: "MODIFY", 4: "ATTRIB", 8: "CLOSE_WRITE", 0: "CREATE"}[mask & 14]
        print(kind, data[16:16 + length].rstrip(b"\\0").decode(), flush=True)
        data = data[16 + length:]`;

function start(args: readonly string[]) {
  const child = spawn(python[0], [...python.slice(1), ...args]);
  const exited = once(child, 'exit');
  onTestFinished(() => exited.then(() => undefined));
  onTestFinished(() => void child.kill());
  const lines: string[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => lines.push(line));
  return { child, lines };
}

async function openServer({ isWatched = true } = {}) {
  const folder = temporaryDirectory('paddock-events-');
  const share = join(folder, 'share');
  mkdirSync(join(share, 'sub'), { recursive: true });
  writeFileSync(join(share, 'a b'), 'text');
  utimesSync(join(share, 'a b'), 1_700_000_000, 1_700_000_000);
  writeFileSync(join(folder, 'functions.sh'), readFileSync(guestFile('unwatched.sh')));
  const watcher = start(['-c', watchProgram, isWatched ? share : folder]);
  await expect.poll(() => watcher.lines.shift(), { timeout: 60_000 }).toBe('ready');
  const server = start([guestFile('share-events.py'), folder]);
  async function ask(...lines: string[]) {
    server.child.stdin.write(`root /\n${lines.join('\n')}\n`);
    await expect.poll(() => server.lines.length, { timeout: 60_000, interval: 5 }).toBe(1);
    return server.lines.pop().replace('paddock-reply ', '');
  }
  const status = (name: string) => lstatSync(join(share, name), { bigint: true });
  return { share, ask, status, watcher };
}

test('a file gets the events of a save, and keeps its contents and times', async () => {
  const { share, ask, status, watcher } = await openServer();
  const before = status('a b');
  expect(await ask(`raise 7 1 1 ${share}/a b`, 'finish')).toBe(hasIoUring ? '7:done' : '7:echo');
  const events = hasIoUring ? ['CLOSE_WRITE a b', 'MODIFY a b'] : ['ATTRIB a b', 'CLOSE_WRITE a b'];
  await expect.poll(() => watcher.lines.toSorted(), { timeout: 60_000 }).toEqual(events);
  expect(status('a b')).toEqual({
    ...before,
    ...(!hasIoUring && { ctimeMs: expect.anything(), ctimeNs: expect.anything() }),
  });
  expect(readFileSync(join(share, 'a b'), 'utf8')).toBe('text');
});

test('no event overwrites a time that is set at the same moment', async () => {
  const { share, ask, status } = await openServer();
  const raises = Array.from({ length: 2_000 }, (_, index) => `raise ${index} ${index % 2} 1 ${share}/a b`);
  const progress = { isDone: false };
  const answered = ask(...raises, 'finish').finally(() => (progress.isDone = true));
  for (let seconds = 1; !progress.isDone; seconds += 1) {
    utimesSync(join(share, 'a b'), seconds, seconds);
    await new Promise(setImmediate);
    expect(status('a b').mtimeMs).toBe(BigInt(seconds * 1000));
  }
  expect((await answered).split(' ')).toHaveLength(2_000);
});

test('a directory gets ATTRIB, and a missing file is not created', async () => {
  const { share, ask, status, watcher } = await openServer();
  const { mtimeNs } = status('sub');
  expect(await ask(`raise 0 1 1 ${share}/gone`, `raise 1 0 1 ${share}/sub`, 'finish')).toBe('0:missed 1:echo');
  await expect.poll(() => watcher.lines, { timeout: 60_000 }).toEqual(['ATTRIB sub']);
  expect([status('sub').mtimeNs, existsSync(join(share, 'gone'))]).toEqual([mtimeNs, false]);
});

test('a file that no program watches is left alone', async () => {
  const { share, ask, status } = await openServer({ isWatched: false });
  const before = status('a b');
  expect([await ask(`raise 0 0 1 ${share}/a b`, 'finish'), status('a b')]).toEqual(['', before]);
});

test('names the program that watches a directory but not its new subdirectory', async () => {
  const { share, ask, watcher } = await openServer();
  mkdirSync(join(share, 'sub', 'deeper'));
  const found = await ask(`run find_unwatched ${share}/sub/deeper ${share}/gone ${share}/sub`);
  expect(found).toBe(`2:${watcher.child.pid}:python3 `);
});
