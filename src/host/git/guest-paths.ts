// Tells where a node has a host path that a Git setting names, and whether the node can redirect it.
import { readlinkSync } from 'node:fs';
import { dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { attempt } from '../../core/base/primitives.ts';
import { realPath } from '../files/fs.ts';
import { expandHome, type Reading, type Setting } from './config.ts';

export const settingsDirectory = '/etc/paddock/git';

/** Whether a path has the same meaning in the node. A relative path starts at the working tree. */
export function isPortable(path: string): boolean {
  return path === '/dev/null' || !/^(?:\/|~|%\(|\.\.\/)/u.test(path);
}

/** Where the guest has a host file. Null if it is in no share. */
export function guestPathOf(path: string, { shares }: Reading): string | null {
  const real = realPath(path);
  const share = shares.find(({ host }) => isAbsolute(path) && isAtOrBelow(real, host));
  return share === undefined ? null : join(share.samePath ?? share.guest, relative(share.host, real));
}

/** The value with which a setting leads to the same file in the guest. Null if there is none. */
export function pathInGuest({ scope, value }: Setting, reading: Reading): string | null {
  const path = expandHome(value, reading.env);
  const inGuest = isPortable(path) ? path : guestPathOf(path, reading);
  // The guest reads the repository's own value as it is written.
  return scope === 'user' || inGuest === value ? inGuest : null;
}

/** Whether a guest can change where a path leads, because the path or one of its links passes through a writable share. */
export function crossesShare(path: string, reading: Reading, linksLeft = 8): boolean {
  for (let part = path; part !== '' && part !== dirname(part); part = dirname(part)) {
    const parent = realPath(dirname(part));
    if (reading.shares.some(({ host, readonly }) => !readonly && isAtOrBelow(parent, host))) return true;
    const target = attempt(() => readlinkSync(part));
    if (target !== null && (linksLeft === 0 || crossesShare(resolve(parent, target), reading, linksLeft - 1)))
      return true;
  }
  return false;
}
