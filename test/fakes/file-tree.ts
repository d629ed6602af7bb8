import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from './temporary-directory.ts';

/** Creates a temporary directory with these files, which are keyed by their relative paths. */
export function fileTree(files: { readonly [path: string]: string }): string {
  const root = temporaryDirectory('paddock-tree-');
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}
