import { execFileSync } from 'node:child_process';
import { existsSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { Upkeep } from '../../../../src/backends/shares/upkeep.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

/** Git leaves the file `ran`, and fails while the file `broken` exists. Each poll comes a minute after the last. */
function createShare() {
  const root = realpathSync(temporaryDirectory('paddock-upkeep-'));
  const run = (script) => execFileSync('sh', ['-ec', script], { cwd: root, stdio: 'pipe' });
  run(`git init -q share; mkdir share/out bin; echo text >share/out/file; git -C share add .
printf '#!/bin/sh\\ntouch %s/ran; [ ! -e %s/broken ] || exit 128; exec %s "$@"' "$PWD" "$PWD" "$(command -v git)" >bin/git
chmod +x bin/git`);
  vi.stubEnv('PATH', `${root}/bin:${process.env.PATH}`);
  vi.useFakeTimers({ toFake: ['Date'] });
  const paths = { host: join(root, 'share'), guest: '/src', guestDirs: ['out'], covered: [] };
  const share = { ...paths, tag: null, isUsable: true, identity: null };
  const upkeep = new Upkeep({ login: { user: 'user' }, shares: [share], gitEnvironment: { HOME: root } });
  const poll = () => {
    rmSync(join(root, 'ran'), { force: true });
    vi.setSystemTime(Date.now() + 60_000);
    const { tasks, signature } = upkeep.prepare('poll');
    const tracked = tasks.filter(({ kind }) => kind === 'tracked_dir');
    return { tracked: tracked.length, signature, hasRunGit: existsSync(join(root, 'ran')) };
  };
  return { run, poll };
}

test('an unchanged repository runs no Git', () => {
  const { poll } = createShare();
  expect([poll().hasRunGit, poll().hasRunGit]).toEqual([true, false]);
});

test('a failed reading is repeated', () => {
  const { run, poll } = createShare();
  run('touch broken');
  expect(poll().tracked).toBe(0);
  run('rm broken');
  expect([poll(), poll()]).toMatchObject([{ tracked: 1 }, { tracked: 1, hasRunGit: false }]);
});

test('a new link from the rules of the user into the share is noticed', () => {
  const { run, poll } = createShare();
  run('mkdir -p .config/git; touch share/one share/two; ln -s "$PWD/share/one" .config/git/ignore');
  const before = poll().signature;
  run('ln -sf "$PWD/share/two" .config/git/ignore');
  expect(poll().signature).not.toBe(before);
});
