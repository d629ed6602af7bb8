import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryHome } from '../../../fakes/temporary-home.ts';
import { until } from '../../../lab/until.ts';
import { backoffMs, useLockHolders } from './holders.ts';
import { sampleRows } from '../../../setup/tiers.ts';

/** The epochs that a test reaches. */
const epochs = [0, 1, 2, 3, 4, 5, 6, 7, 8];
const userData = 'precious\n';

const start = useLockHolders();

type Litter = (waiting: string) => void;

/** Creates an entry at the slot path of every epoch. */
const atSlotPaths =
  (put: (path: string) => void): Litter =>
  (waiting) => {
    mkdirSync(waiting, { recursive: true });
    for (const epoch of epochs) put(join(waiting, `${epoch}.lock`));
  };

/** Creates an entry at the path of the queue directory. */
const atQueuePath =
  (put: (path: string) => void): Litter =>
  (waiting) => {
    mkdirSync(dirname(waiting), { recursive: true });
    put(waiting);
  };

const file = (path: string): void => {
  writeFileSync(path, userData);
};
const pipe = (path: string): void => {
  spawnSync('mkfifo', [path]);
};
const link = (to: string) => (path: string) => {
  symlinkSync(to, path);
};
const nonEmptyDirectory = (path: string): void => {
  mkdirSync(path);
  file(join(path, 'notes'));
};
const unreadableDirectory = (path: string): void => {
  nonEmptyDirectory(path);
  chmodSync(path, 0);
};

const obstructions: { readonly [name: string]: Litter } = {
  'stale directories as slots': atSlotPaths((path) => {
    mkdirSync(path);
  }),
  'non-empty directories as slots': atSlotPaths(nonEmptyDirectory),
  'unreadable directories as slots': atSlotPaths(unreadableDirectory),
  'files as slots': atSlotPaths(file),
  'pipes as slots': atSlotPaths(pipe),
  'dangling symlinks as slots': atSlotPaths(link('/nonexistent/place')),
  'circular symlinks as slots': atSlotPaths((path) => {
    symlinkSync(path, path);
  }),
  'directory symlinks as slots': atSlotPaths(link('/tmp')),
  'a file as the queue': atQueuePath(file),
  'a pipe as the queue': atQueuePath(pipe),
  'an unreadable queue': atQueuePath(unreadableDirectory),
  'a dangling symlink as the queue': atQueuePath(link('/nonexistent/room')),
  'a circular symlink as the queue': atQueuePath((path) => {
    symlinkSync(path, path);
  }),
  'names that resemble slots': (waiting) => {
    mkdirSync(waiting, { recursive: true });
    const names = [
      '-1.lock',
      '1e9.lock',
      '00001.lock',
      'NaN.lock',
      '.lock',
      '1.lock ',
      '9'.repeat(200) + '.lock',
      'a\nb',
    ];
    for (const name of names) nonEmptyDirectory(join(waiting, name));
    for (let count = 100; count < 1100; count += 1) file(join(waiting, `${count}.lock`));
  },
};

/** Runs a command to its end and returns its backoff. */
async function backoffIn(home: string): Promise<number> {
  const command = start(home, 'release');
  expect(await command.exited).toBe(0);
  await until('the output of the command', () => command.output().includes('owner'));
  return backoffMs(command);
}

test('foreign files in the wait queue cause only a short backoff and are preserved', async () => {
  for (const [name, litter] of sampleRows(4, Object.entries(obstructions))) {
    const home = temporaryHome();
    litter(join(home, 'waiting'));
    const before = namesIn(join(home, 'waiting'));
    expect(await backoffIn(home), name).toBeLessThan(1000);
    expect(namesIn(join(home, 'waiting')), name).toEqual(before);
  }
});

test('a command that died holding the lock causes only a short backoff', async () => {
  const home = temporaryHome();
  for (let count = 0; count < 3; count += 1) {
    const dead = start(home, 'keep');
    await until('the holder to lock the lab', () => dead.output().includes('owner'));
    dead.child.kill('SIGKILL');
    await dead.exited;
    expect(await backoffIn(home)).toBeLessThan(1000);
  }
});

/** Lists all entries and file contents, sorted by name. */
function namesIn(directory: string): string {
  const listed = spawnSync('find', [directory, '-printf', '%P %y %l\n'], { encoding: 'utf8' });
  return listed.stdout.split('\n').sort().join('\n');
}
