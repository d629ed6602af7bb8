// Reads the settings of the user's own session that `vm_login_shell` passes to a node.
import { createHash } from 'node:crypto';
import { gitDefaults } from '../core/guest/job.ts';
import type { GuestTarget } from '../ports/guest.ts';
import { readGitIdentity } from './compose.ts';
import type { LabLocation } from './environment.ts';

/** Puts `vm_login_shell` into effect. */
export function withLogin(target: GuestTarget, caller: Pick<LabLocation, 'env' | 'cwd'>): GuestTarget {
  if (target.sessions?.loginShell !== true) return target;
  const { TERM: term = '', COLORTERM: colorTerm = '' } = caller.env;
  const gitConfig = gitDefaults(readGitIdentity(caller));
  const gitConfigDigest = createHash('sha256').update(gitConfig).digest('hex').slice(0, 12);
  return { ...target, login: { term, colorTerm, gitConfig, gitConfigDigest } };
}
