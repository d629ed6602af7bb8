import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findProjectFiles } from '../../../../src/host/project/project-files.ts';
import { Repository } from '../../../../src/host/git/ignore-rules.ts';
import { isTrackedByGit, readGitIdentity, repositoryMarks } from '../../../../src/host/git/repository.ts';
import { findTrackedFiles } from '../../../../src/host/git/tracked-files.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

/** The repository and its submodule each name a script that leaves a marker. */
const setUp = `printf '#!/bin/sh\\ntouch "%s/ran"\\n' "$HOME" >mark; chmod +x mark; mkdir hooks
for hook in post-index-change reference-transaction fsmonitor-watchman pre-auto-gc; do cp mark hooks/$hook; done
git config --global user.name Name; git config --global user.email name@example.test
git init -q lib; (cd lib; touch package.json; git add .; git commit -qm one)
git init -q project; cd project; mkdir web new out; echo {} | tee web/package.json >out/file
echo out >.gitignore; echo '* filter=mark diff=mark' >.gitattributes
git -c protocol.file.allow=always submodule -q add ../lib; git add .; git commit -qm one
touch new/setup.py; echo changed >web/package.json
for repository in . lib; do
  git -C $repository config core.hooksPath ~/hooks
  for key in core.fsmonitor core.pager pager.config pager.ls-files filter.mark.clean filter.mark.smudge diff.mark.textconv; do
    git -C $repository config $key ~/mark
  done
done`;

test("Paddock's Git commands run no program that the repository configures", async () => {
  const home = temporaryDirectory('paddock-repository-');
  const [project, marker] = [join(home, 'project'), join(home, 'ran')];
  const env = { PATH: process.env.PATH, HOME: home };
  execFileSync('sh', ['-ec', setUp], { cwd: home, env });

  const files = findProjectFiles(project, ['package.json', 'setup.py']);
  expect(files.map(({ path }) => path)).toEqual(['lib/package.json', 'web/package.json', 'new/setup.py']);
  expect(repositoryMarks(project)).toHaveLength(1);
  expect(readGitIdentity({ env, cwd: project })).toEqual({ name: 'Name', email: 'name@example.test' });
  expect([...findTrackedFiles(project, ['web']).keys()]).toEqual(['web']);
  expect(new Repository(project).ignoresDirectory(join(project, 'out'))).toBe(true);
  expect(['web/package.json', 'new/setup.py'].map((file) => isTrackedByGit(join(project, file), env))).toEqual([
    true,
    false,
  ]);
  expect(existsSync(marker)).toBe(false);

  execFileSync('git', ['ls-files'], { cwd: project, env, stdio: 'ignore' });
  expect(existsSync(marker)).toBe(true);
});
