import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { shippedScripts } from './script-fixture.ts';

/** The text of the shipped scripts with these names. */
export function readScripts(...names: readonly string[]): string {
  return names.map((name) => readFileSync(join(shippedScripts, `${name}.sh`), 'utf8')).join('');
}

/** A directory that stands in for the root of a guest. Text that starts with `#!` becomes a program. */
export function openRoot(files: object = {}) {
  const root = temporaryDirectory('paddock-guest-');
  function write(path: string, text: string, mode = text.startsWith('#!') ? 0o755 : 0o644): void {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode });
  }
  for (const [path, text] of Object.entries(files)) write(path, text);
  return {
    root,
    write,
    read: (path: string) => readFileSync(join(root, path), 'utf8'),
    has: (path: string) => existsSync(join(root, path)),
    remove: (path: string) => rmSync(join(root, path), { recursive: true }),
  };
}
