// A Mac's file system ignores the case of a name. Here, MAIN and FEATURE stand for directories in lower case.
import { writeFileSync } from 'node:fs';
import promises from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { inspectShare } from '../../../../src/host/files/shared-directory.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';
import { checkoutWithWorktree } from '../../core/manifest/checkouts.ts';

const ignoringCase = (name) => [
  name,
  (path, ...rest) =>
    promises[name](
      path.replace(/\/(?:MAIN|FEATURE)\b/u, (typed) => typed.toLowerCase()),
      ...rest,
    ),
];
replaceBuiltin([promises, Object.fromEntries(['lstat', 'open', 'realpath'].map(ignoringCase))]);

test('a worktree whose records have the typed case is confirmed, and its guest gets the path that Git reads', async () => {
  const { root, feature, gitDirectory } = checkoutWithWorktree();
  writeFileSync(join(feature, '.git'), `gitdir: ${root}/MAIN/.git/worktrees/feature\n`);
  writeFileSync(join(gitDirectory, 'worktrees/feature/gitdir'), `${root}/FEATURE/.git\n`);
  expect(await inspectShare(join(root, 'FEATURE'), [])).toMatchObject({
    realPath: feature,
    git: { kind: 'worktree', commonDirectory: `${root}/MAIN/.git` },
  });
});

test('a record of another directory confirms nothing', async () => {
  const { root, feature, gitDirectory } = checkoutWithWorktree();
  writeFileSync(join(gitDirectory, 'worktrees/feature/gitdir'), `${root}/MAIN/.git\n`);
  expect((await inspectShare(feature, [])).git.kind).toBe('unconfirmed_worktree');
});
