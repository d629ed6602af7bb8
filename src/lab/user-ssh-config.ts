import { homedir, userInfo } from 'node:os';
import { join } from 'node:path';
import { attempt } from '../core/base/primitives.ts';
import type { Env } from './environment.ts';

interface UserSshConfig {
  readonly path: string;
  /** The file that ssh reads, if it differs. ssh uses the account's home directory and ignores HOME. */
  readonly accountConfig: string | null;
}

/** Locates the user's SSH configuration file. */
export function userSshConfig(env: Env): UserSshConfig {
  const account = accountHome();
  const home = env['HOME'] ?? '';
  const path = join(home === '' ? (account ?? homedir()) : home, '.ssh', 'config');
  const accountPath = account === null ? path : join(account, '.ssh', 'config');
  return { path, accountConfig: accountPath === path ? null : accountPath };
}

/** Returns null if the user has no passwd entry, as in some containers. */
function accountHome(): string | null {
  return attempt(() => userInfo().homedir);
}
