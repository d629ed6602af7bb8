// Reads the files that connect a working tree with its repository: `.git`, and a worktree's `gitdir` and `commondir`.
// A guest can write them, so a path from here is not yet one that may be trusted.
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ancestorsOf, realPath } from '../files/fs.ts';
import { readRegularFile } from './files.ts';

const maxPointerBytes = 8192;

export interface RepositoryLocation {
  readonly tree: string;
  readonly gitDirectory: string;
  readonly commonDirectory: string;
}

export function locateRepository(tree: string): RepositoryLocation {
  const gitDirectory = gitDirectoryOf(tree);
  return { tree, gitDirectory, commonDirectory: readCommonDirectory(gitDirectory) ?? gitDirectory };
}

/** `followsLink` also reads a `.git` that is a symbolic link to a file. */
export function gitDirectoryOf(tree: string, { followsLink = false } = {}): string {
  return resolve(tree, readGitFile(tree, { followsLink }) ?? '.git');
}

/** The path in the `.git` file of a working tree, as it is written. Null if `.git` is no such file. */
export function readGitFile(tree: string, { followsLink = false } = {}): string | null {
  const file = join(tree, '.git');
  return readPointer(followsLink ? realPath(file) : file, 'gitdir: ');
}

/** Null unless the directory is the record of a linked worktree. */
export function readCommonDirectory(gitDirectory: string): string | null {
  const written = readPointer(join(gitDirectory, 'commondir'));
  return written === null ? null : resolve(gitDirectory, written);
}

/** The path of the `.git` file that the record of a linked worktree points back to, as it is written. */
export function readBackPointer(record: string): string | null {
  return readPointer(join(record, 'gitdir'));
}

/** The top of the working tree that has the directory. */
export function findWorkingTree(directory: string): string | null {
  return ancestorsOf(directory).find(hasGit) ?? null;
}

export function hasGit(directory: string): boolean {
  return existsSync(join(directory, '.git'));
}

/** Follows no link. */
function readPointer(file: string, prefix = ''): string | null {
  const text = readRegularFile(file, maxPointerBytes).toString();
  const path = text.slice(prefix.length).replace(/[\r\n]+$/u, '');
  return text.startsWith(prefix) && /^[^\n\0]+$/u.test(path) ? path : null;
}
