// Edits in a Git repository below the share of `watchManifest`, for a guest that has the tools of `installTools`.
import { execFileSync } from 'node:child_process';
import { chownSync, lstatSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { expect } from 'vitest';
import { seed } from '../../setup/sampling.ts';
import type { Lab } from '../open-lab.ts';
import { followEvents, guestPerl } from './share-watch.ts';
import { until } from '../until.ts';

function createRepository(lab: Lab, name: string) {
  const directory = join(lab.folder, 'src', name);
  mkdirSync(directory);
  chownSync(directory, lab.uid, lab.uid);
  const options = { cwd: directory, uid: lab.uid, gid: lab.uid, env: { PATH: process.env['PATH'], HOME: lab.folder } };
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=t', '-c', 'user.email=t@example.org', ...args], options).toString();
  const write = (path: string, text: string) => {
    writeFileSync(join(directory, path), text);
    chownSync(join(directory, path), lab.uid, lab.uid);
  };
  git('init', '--quiet', '--initial-branch=main');
  return { directory, git, write };
}

/** Keeps the names and sizes in the guest's cache, and one file open. */
const poller = 'open my $held, "<", "a"; while (1) { -s $_ for qw(a b c); select undef, undef, undef, 0.02 }';

/** Edits come in bursts, whose gaps are chosen to hit the moment at which the guest raises the event of the edit before. */
export async function expectSeededEdits(lab: Lab, count: number): Promise<void> {
  const { directory, git, write } = createRepository(lab, 'seeded');
  for (const name of ['a', 'b', 'c', 'untouched']) write(name, 'first');
  git('add', '.');
  git('commit', '--quiet', '--message=first');
  const edit = fc.record({
    name: fc.constantFrom('a', 'b', 'c'),
    isRename: fc.boolean(),
    length: fc.constantFrom(20, 20, 5, 5_000),
    gapsMs: fc.array(fc.integer({ min: 0, max: 90 }), { maxLength: 2 }),
    readsAtOnce: fc.boolean(),
  });
  const edits = fc.sample(edit, { seed, numRuns: count, unbiased: true });
  const watch = await followEvents(lab, '/src/seeded');
  const polling = lab.start(['exec', 'meta', '--', 'sh', '-c', `cd /src/seeded; exec ${guestPerl} -e '${poller}'`], {
    timeoutMs: 3_600_000,
  });
  const mtimeOf = (name: string) => lstatSync(join(directory, name), { bigint: true }).mtimeNs;
  for (const [index, { name, isRename, length, gapsMs, readsAtOnce }] of edits.entries()) {
    let [text, editedAtMs] = ['', 0];
    for (const [part, gapMs] of [0, ...gapsMs].entries()) {
      await sleep(gapMs);
      text = `${index}.${part}`.padEnd(length, '.');
      editedAtMs = Date.now();
      write(isRename ? `${name}.new` : name, text);
      if (isRename) renameSync(join(directory, `${name}.new`), join(directory, name));
    }
    const label = `edit ${index}`;
    if (!readsAtOnce) await watch.expectText(`/src/seeded/${name}`, text);
    expect(await lab.guest('meta', `cat /src/seeded/${name}`), label).toBe(text);
    await watch.expectText(`/src/seeded/${name}`, text);
    expect(readFileSync(join(directory, name), 'utf8'), label).toBe(text);
    // The kernel stamps files with the time of its last tick.
    expect(Number(mtimeOf(name) / 1_000_000n), label).toBeGreaterThanOrEqual(editedAtMs - 20);
  }
  expect(polling.child.exitCode).toBeNull();
  polling.child.kill();
  await Promise.all([polling.finished, watch.stop()]);
  const edited = [...new Set(edits.map(({ name }) => name))].sort();
  expect(git('status', '--porcelain')).toBe(edited.map((name) => ` M ${name}\n`).join(''));
}

export async function expectBranchSwitch(lab: Lab, fileCount: number): Promise<void> {
  const { directory, git, write } = createRepository(lab, 'branches');
  const names = Array.from({ length: fileCount }, (_, index) => `d${index % 50}/f${index}`);
  for (let index = 0; index < 50; index += 1) mkdirSync(join(directory, `d${index}`));
  execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, directory]);
  for (const branch of ['first', 'the-second']) {
    git('checkout', '--quiet', '-b', branch);
    for (const name of names) write(name, `${branch} ${name}`);
    git('add', '.');
    git('commit', '--quiet', `--message=${branch}`);
  }
  const watch = await followEvents(lab, '/src/branches /src/branches/d*');
  write('last', 'prepared');
  await watch.expectText('/src/branches/last', 'prepared', 30 * 60_000);
  git('checkout', '--quiet', 'first');
  const isComplete = () => {
    const texts = new Map(watch.events().map(({ path, text }) => [path, text]));
    return names.every((name) => texts.get(`/src/branches/${name}`) === `first ${name}`);
  };
  await until('an event for every file', isComplete, 30 * 60_000);
  await watch.stop();
  expect(git('status', '--porcelain')).toBe('?? last\n');
}
