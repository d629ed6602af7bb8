// Asks Git for the tracked files that `guest_dirs` would hide.
import { existsSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import type { Sourced } from './files.ts';
import { gitDirectoryOf } from './pointers.ts';
import { runGit } from './run.ts';

export interface TrackedFile {
  /** Relative to the entry of `guest_dirs`. */
  readonly path: string;
  /** A plain file that is empty in the index, such as `.keep`. Both sides can have their own copy. */
  readonly isEmpty: boolean;
  /** `SECONDS:BYTES`, the modification time and the size of the file that Git has last written or staged. */
  readonly stamp: string;
}

/** The IDs of the empty blob in SHA-1 and SHA-256. */
const emptyBlob =
  /^(?:e69de29bb2d1d6434b8b29ae775ad8c2e48c5391|473a0f4c3be8a93681a267e3b1e9a7dcda1185436fe141f7749120a303721813)$/u;
/** An entry of `ls-files -zst --debug`. Without the indented lines, its stamp matches no file. */
const indexEntry = /(\S) (\d+) (\w+) \d\t([^\0]+)\0(?:[^\0]*?mtime: (\d+)[^\0]*?size: (\d+))?/gu;

/** By entry of `guest_dirs`, the files below it that Git tracks. An entry without any is absent. */
export function listTrackedFiles(
  shareRoot: string,
  guestDirs: readonly string[],
): Sourced<ReadonlyMap<string, readonly TrackedFile[]>> {
  const paths = guestDirs.map((entry) => join(shareRoot, entry));
  const parents = new Set<string>();
  for (const path of paths)
    for (let up = path; relative(shareRoot, up) !== ''; up = dirname(up)) parents.add(dirname(up));
  const sources: string[] = [];
  const value = new Map<string, TrackedFile[]>();
  let hasFailed = false;
  for (const top of parents) {
    const gitFile = join(top, '.git');
    const index = join(gitDirectoryOf(top, { followsLink: true }), 'index');
    // A Git directory changes with each lock file.
    sources.push(index, ...(existsSync(`${gitFile}/`) ? [] : [gitFile]));
    if (!existsSync(index)) continue;
    const below = paths.map((path) => relative(top, path)).filter((path) => !/^(?:\.\.(?:\/|$)|$)/u.test(path));
    const options = [`--git-dir=${dirname(index)}`, '--work-tree=.', '--literal-pathspecs'];
    const output = runGit(['-C', top, ...options, 'ls-files', '-zst', '--debug', '--', ...below], {});
    hasFailed ||= output === null;
    // S marks the files that a sparse checkout omits.
    const listed = [...(output ?? '').matchAll(indexEntry)].filter(([, tag]) => tag !== 'S');
    for (const directory of below) {
      const inside = listed.filter(([, , , , file = '']) => isAtOrBelow(file, directory));
      const files = inside.map(([, , mode, blob = '', file = '', seconds, bytes]) => {
        const path = relative(directory, file);
        const isEmpty = mode === '100644' && emptyBlob.test(blob) && /^.+$/u.test(path);
        return { path, isEmpty, stamp: [seconds, bytes].join(':') };
      });
      const entry = relative(shareRoot, join(top, directory));
      if (files.length > 0) value.set(entry, [...(value.get(entry) ?? []), ...files]);
    }
  }
  return { value, sources, hasFailed };
}

/** The entries that Git in a node cannot work with, each with its files that are not empty, relative to the share. */
export function findTrackedFiles(
  shareRoot: string,
  guestDirs: readonly string[],
): ReadonlyMap<string, readonly string[]> {
  const entries = new Map<string, readonly string[]>();
  for (const [entry, files] of listTrackedFiles(shareRoot, guestDirs).value) {
    const paths = files.filter(({ isEmpty }) => !isEmpty).map(({ path }) => join(entry, path));
    if (paths.length > 0) entries.set(entry, paths);
  }
  return entries;
}
