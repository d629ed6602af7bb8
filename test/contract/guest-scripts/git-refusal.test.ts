import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { readGuestPrograms } from '../../../src/backends/service/watcher/guest-session.ts';
import { upkeepScript } from '../../../src/core/shares/upkeep.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { shippedScripts } from './script-fixture.ts';

test('Git refuses from the first conflict until an upkeep has found none, also during each upkeep', () => {
  const root = temporaryDirectory('paddock-refusal-');
  const [, functions] = readGuestPrograms(shippedScripts);
  const upkeep = upkeepScript('user', [{ kind: 'tracked_dir', target: '/src/out', files: [] }]);
  const script = `${functions}
git init -q .
try_git() { if git status >/dev/null 2>&1; then echo works; else echo refuses; fi >&2; }
release_guest_dir() { try_git; [ -z "$conflict" ] || refuse_git 'a conflict'; }
for conflict in yes yes ''; do ${upkeep}; try_git; done`;
  const { status, stderr } = spawnSync('sh', ['-c', script.replaceAll(/\/(?:etc|run)\//gu, `${root}/`)], {
    cwd: root,
    env: { PATH: process.env.PATH, GIT_CONFIG_SYSTEM: `${root}/gitconfig` },
    encoding: 'utf8',
  });
  expect([status, stderr.trim().split('\n')]).toEqual([
    0,
    ['works', 'refuses', 'refuses', 'refuses', 'refuses', 'works'],
  ]);
});
