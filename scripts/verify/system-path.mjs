// The PATH of the quick tier. It hides programs that only this machine has, so that no test can depend on them.
import { existsSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';

const systemDirectories = ['/usr/bin', '/bin', '/usr/sbin', '/sbin'];

/** Node.js often shares its directory with other programs, so the result starts with a directory of links to it. */
export function openSystemPath(userPath) {
  const links = mkdtempSync(join(tmpdir(), 'paddock-path-'));
  symlinkSync(process.execPath, join(links, 'node'));
  // The shims of a version manager need the user's PATH, so the programs beside Node.js come first.
  const directories = [dirname(process.execPath), ...userPath.split(':')];
  for (const name of ['npm', 'npx']) {
    const program = directories.map((directory) => resolve(directory, name)).find((path) => existsSync(path));
    if (program !== undefined) symlinkSync(program, join(links, name));
  }
  return {
    path: [links, ...systemDirectories].join(':'),
    close: () => rmSync(links, { recursive: true, force: true }),
  };
}
