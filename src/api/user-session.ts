// Applies `vm_forward_agent` and the `workdir` of a share to the session of a caller.
import { createHash } from 'node:crypto';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import type { SshAgent } from '../core/guest/ssh.ts';
import { enterWorkdir, findWorkdirShare } from '../core/guest/workdir.ts';
import type { GuestTarget } from '../ports/guest.ts';
import { directories } from './compose.ts';
import type { OperationContext } from './context.ts';

type Caller = Pick<OperationContext, 'env' | 'cwd'>;

/** Adds the caller's agent and directory, as far as the node asks for them. */
export function forUserSession(target: GuestTarget, caller: Caller): Result<GuestTarget> {
  const { workdirs = [] } = target.sessions ?? {};
  const atHome = withAgent(target, caller);
  if (workdirs.length === 0) return ok(atHome);
  // The deleted directory may have been in a share.
  if (caller.cwd === null) return fail(failure('working_directory_gone', { wanted: `node ${target.name}` }));
  const directory = directories.realPath(caller.cwd);
  const resolved = workdirs.map((share) => ({ ...share, host: directories.realPath(share.host) }));
  const share = findWorkdirShare(resolved, directory);
  if (share === undefined) return ok(atHome);
  const { guest, problem } = share;
  if (problem === undefined) return ok({ ...atHome, enterDirectory: enterWorkdir(share, directory) });
  const node = target.name;
  return fail({
    ...failure('share_not_mounted', { node, guest, problem, next: [['restart', node]] }),
    left: 'nothing',
  });
}

export function withAgent(target: GuestTarget, caller: Caller): GuestTarget {
  return target.sessions?.forwardAgent === true ? { ...target, agent: findAgent(caller) } : target;
}

export function findAgent({ env }: Caller): SshAgent | undefined {
  const socket = env['SSH_AUTH_SOCK'] ?? '';
  return socket === '' ? undefined : { socket, id: createHash('sha256').update(socket).digest('hex').slice(0, 6) };
}
