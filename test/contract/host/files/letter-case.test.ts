// A Mac's file system ignores the case of a name. Here, MAIN and FEATURE stand for directories in lower case.
import fs, { writeFileSync } from 'node:fs';
import promises from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { inspectShare } from '../../../../src/host/project/shared-directory.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';
import { checkoutWithWorktree } from '../../core/manifest/checkouts.ts';

function ignoringCase(module, names) {
  const lower = (path) => path.replace(/\/(?:MAIN|FEATURE)\b/u, (typed) => typed.toLowerCase());
  const replacements = names.map((name) => [name, (path, ...rest) => module[name](lower(path), ...rest)]);
  return [module, Object.fromEntries(replacements)];
}
replaceBuiltin(ignoringCase(promises, ['lstat', 'realpath']), ignoringCase(fs, ['openSync']));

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
