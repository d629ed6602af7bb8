// Identifies the code that a result belongs to.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { durationsFile } from './durations.mjs';
import { UsageError } from './options.mjs';
import { revisionDirectory } from './results.mjs';

const commitDigits = 12;

/** The commit, followed by a hash of any uncommitted changes. */
export function currentRevision(checkout) {
  const commit = resolveCommit(checkout, 'HEAD');
  const changed = changedFiles(checkout, commit);
  if (changed.length === 0) return commit;
  const hash = createHash('sha256');
  for (const file of changed) {
    const path = join(checkout, file);
    const stats = statSync(path, { throwIfNoEntry: false });
    hash.update(`${file}\0${stats?.mode}\0${stats?.size}\0`);
    if (stats?.isFile()) hash.update(readFileSync(path));
  }
  return `${commit}+${hash.digest('hex').slice(0, 8)}`;
}

export function findEarlierRun(checkout, name) {
  const revision = resolveCommit(checkout, name);
  if (!existsSync(revisionDirectory(checkout, revision)))
    throw new UsageError(`.cache/verify/ has no results of the commit ${revision}`);
  return { revision, changed: changedFiles(checkout, revision) };
}

function resolveCommit(checkout, name) {
  return git(checkout, 'rev-parse', '--verify', '--end-of-options', `${name}^{commit}`).slice(0, commitDigits);
}

/** Saving the durations is no change to the tested code. */
function changedFiles(checkout, commit) {
  const edited = git(checkout, 'diff', '--name-only', '--no-renames', '-z', commit, '--');
  const added = git(checkout, 'ls-files', '--others', '--exclude-standard', '-z');
  return `${edited}${added}`
    .split('\0')
    .filter((file) => file !== '' && file !== durationsFile)
    .sort();
}

function git(cwd, ...args) {
  try {
    return execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe', timeout: 60_000, maxBuffer: 2 ** 26 });
  } catch (error) {
    throw new UsageError(error.message.trim());
  }
}
