// Lists the symbolic links of a directory that a converted lab copies.
import { readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import { listDirectory } from '../git/directories.ts';

/** A copy step sends fewer entries than this. */
const maxEntries = 2 ** 19;

/** Names are relative to the directory. `isExcluded` gets that of a directory with a final slash. */
export function listLinks(
  directory: string,
  isExcluded: (name: string) => boolean,
): readonly { readonly name: string; readonly target: string }[] {
  const links: { name: string; target: string }[] = [];
  const directories = [''];
  let count = 0;
  for (const parent of directories) {
    if (count > maxEntries) break;
    // The copy step reports what it cannot read.
    for (const entry of listDirectory(join(directory, parent))) {
      const name = `${parent}${entry.name}${entry.isDirectory() ? '/' : ''}`;
      count += 1;
      if (isExcluded(name)) continue;
      if (entry.isDirectory()) directories.push(name);
      const target = entry.isSymbolicLink() ? attempt(() => readlinkSync(join(directory, name))) : null;
      if (target !== null) links.push({ name, target });
    }
  }
  return links;
}
