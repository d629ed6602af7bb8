// Lists a shared directory with a stamp for each entry, which any write changes. Reads no file data and follows no link.
import { type BigIntStats, fstatSync, lstatSync, opendirSync } from 'node:fs';
import { basename } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { isBelow } from '../../core/base/paths.ts';
import { directoryStamp, type ListingFilter, type ShareListing } from '../../core/copy/shares.ts';
import { errorCode } from '../files/fs.ts';
import { inodeOf } from './tree.ts';

const entriesPerTurn = 2000;

/** The swap and lock files of Vim and Emacs. */
const editorFile = /^(?:\..+\.sw[a-p]|\.#.+|#.+#)$/u;

export async function listShare(root: string, filter: ListingFilter = {}, maxEntries = 200_000): Promise<ShareListing> {
  const ownOutput = outputFiles();
  const stamps = new Map<string, string>();
  let count = 0;
  try {
    for (const { name, stats } of walk(root, filter)) {
      count += 1;
      if (count > maxEntries) return { problem: `it holds more than ${maxEntries} files` };
      if (count % entriesPerTurn === 0) await setImmediate();
      if (editorFile.test(basename(name)) || ownOutput.includes(inodeOf(stats))) continue;
      // Two names that are not valid UTF-8 can decode to the same text.
      stamps.set(name, `${stamps.get(name) ?? ''}${stampOf(stats)}`);
    }
  } catch (error) {
    const path = error instanceof Error && 'path' in error ? String(error.path) : root;
    return { problem: `${path} cannot be read (${errorCode(error)})` };
  }
  return { problem: null, stamps };
}

/** Works with Latin-1, which keeps the bytes of every name. */
function* walk(
  root: string,
  { only, hidden = [] }: ListingFilter,
): Generator<{ readonly name: string; readonly stats: BigIntStats }> {
  const locate = (name: string): Buffer => Buffer.concat([Buffer.from(`${root}/`), Buffer.from(name, 'latin1')]);
  const directories = [''];
  for (const directory of directories) {
    for (const child of readNames(locate(directory))) {
      const name = `${directory}${child}`;
      const decoded = Buffer.from(name, 'latin1').toString();
      if (hidden.includes(decoded) || (directory === '' && only?.includes(name) === false)) continue;
      const stats = lstatSync(locate(name), { bigint: true, throwIfNoEntry: false });
      if (stats === undefined) continue;
      if (stats.isDirectory()) directories.push(`${name}/`);
      if (!hidden.some((each) => isBelow(each, decoded))) yield { name: decoded, stats };
    }
  }
}

function* readNames(path: Buffer): Generator<string> {
  const directory = opendirSync(path, { encoding: 'latin1', bufferSize: 256 });
  try {
    for (let entry = directory.readSync(); entry !== null; entry = directory.readSync()) yield entry.name;
  } finally {
    directory.closeSync();
  }
}

/**
 * No program can set the change time back. That of a directory is left out, because its entries show every lasting
 * change, and a lock file that came and went is none.
 */
function stampOf(stats: BigIntStats): string {
  const { ino, mode, uid, gid, size, ctimeNs } = stats;
  return (stats.isDirectory() ? [directoryStamp, ino, mode, uid, gid] : [ino, size, ctimeNs]).join(' ');
}

/** The output of this command may be redirected into the project. */
function outputFiles(): readonly string[] {
  return [1, 2].map((descriptor) => inodeOf(fstatSync(descriptor, { bigint: true })));
}
