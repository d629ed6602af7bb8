// Describes the repository of a checkout from its files alone. A guest may have written them, so Git never runs here.
import type { Stats } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { isFilePath } from '../../core/manifest/value-readers.ts';
import type { GitLink, SharedDirectory } from '../../core/shares/paths.ts';
import { realPath, refuseSymlinks } from '../files/fs.ts';
import { findGitDirectories } from './directories.ts';
import { readSmallFile } from './files.ts';
import { readBackPointer, readCommonDirectory, readGitFile } from './pointers.ts';

const maxSearchedDirectories = 100;

export async function inspectCheckout(checkout: string): Promise<Omit<SharedDirectory, 'realPath' | 'blocked'>> {
  const git = await readGitLink(checkout);
  const gitDirectory = git?.kind === 'worktree' ? git.commonDirectory : (git?.target ?? join(checkout, '.git'));
  const inside = findGitDirectories(checkout, maxSearchedDirectories).map((path) => join(checkout, path));
  const borrowed = (git?.kind === 'worktree' ? [gitDirectory, ...inside] : inside).flatMap(readAlternates);
  return { git, gitExtensions: readExtensions(join(gitDirectory, 'config')), borrowed };
}

/** A warning tells the user to delete the file, so no link may lead to that of another repository. */
function readAlternates(gitDirectory: string): SharedDirectory['borrowed'] {
  const file = join(gitDirectory, 'objects/info/alternates');
  const lines = isFilePath(file) && realPath(file) === file ? readSmallFile(file).toString().split('\n') : [];
  const paths = lines.filter((line) => line !== '' && !line.startsWith('#'));
  return paths.map((written) => ({
    gitDirectory,
    written,
    target: realPath(resolve(gitDirectory, 'objects', written)),
  }));
}

/** Whether a worktree no longer belongs to `gitDirectory`. A missing worktree fails as a share of its own. */
export async function hasLeftRepository(worktree: string, gitDirectory: string): Promise<boolean> {
  if ((await statOrNull(worktree)) === null) return false;
  const git = await readGitLink(worktree);
  return git?.kind !== 'worktree' || git.commonDirectory !== gitDirectory;
}

/** Git also reads them from this one file, without includes. */
function readExtensions(config: string): readonly string[] {
  const lines = readSmallFile(config).toString().toLowerCase().split('\n');
  const names: string[] = [];
  let section = '';
  for (const line of lines) {
    const [, header = section, name] = /^\s*(?:\[([^\]]*)\]\s*)?(\w+)?/u.exec(line) ?? [];
    section = header;
    if (section === 'extensions' && name !== undefined) names.push(name);
  }
  return names;
}

export async function readGitLink(checkout: string): Promise<GitLink | null> {
  const written = readGitFile(checkout);
  // The path is printed.
  if (written === null || !isFilePath(written)) return null;
  const target = resolve(checkout, written);
  // A repository in the share needs nothing else, and a record that the guest can forge proves nothing.
  if (isAtOrBelow(target, checkout)) return null;
  const link = { written, target };
  if (basename(dirname(target)) === 'worktrees') {
    const commonDirectory = dirname(dirname(target));
    const isConfirmed = await recordsWorktree(commonDirectory, target, checkout);
    return isConfirmed ? { ...link, kind: 'worktree', commonDirectory } : { ...link, kind: 'unconfirmed_worktree' };
  }
  const superproject = target.includes('/modules/') ? await findEnclosingCheckout(checkout) : null;
  return superproject === null ? { ...link, kind: 'separate' } : { ...link, kind: 'submodule', superproject };
}

/**
 * Whether `record` belongs to the repository and points back to the worktree. The repository is found by the record's
 * location, because a guest that has the share can write `commondir`. No link is followed, because it can create those.
 * Git records a path as it was typed, which on a Mac can be in another case.
 */
async function recordsWorktree(repository: string, record: string, worktree: string): Promise<boolean> {
  const back = readBackPointer(record);
  if (back === null || basename(back) !== '.git') return false;
  if (readCommonDirectory(record) !== repository) return false;
  const recorded = dirname(resolve(record, back));
  if (!(await refuseSymlinks('/', [record, recorded])).ok) return false;
  const [one, other] = await Promise.all([recorded, worktree].map(statOrNull));
  if (!one || one.dev !== other?.dev || one.ino !== other.ino) return false;
  const contents = await Promise.all(['HEAD', 'objects', 'refs'].map((name) => statOrNull(join(repository, name))));
  return !contents.includes(null);
}

async function findEnclosingCheckout(directory: string): Promise<string | null> {
  for (let parent = dirname(directory); parent !== '/'; parent = dirname(parent)) {
    if ((await statOrNull(join(parent, '.git'))) !== null) return parent;
  }
  return null;
}

function statOrNull(path: string): Promise<Stats | null> {
  return lstat(path).catch(() => null);
}
