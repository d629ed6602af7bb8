// Applies `vm_forward_agent` and the `workdir` of a share to the session of a caller.
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import type { NextCommand } from '../core/errors/classes.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import type { SshAgent } from '../core/guest/ssh.ts';
import { enterWorkdir, findWorkdirShare } from '../core/guest/workdir.ts';
import type { GuestTarget } from '../ports/guest.ts';
import { directories } from './compose.ts';
import type { OperationContext } from './context.ts';
import { isAtOrBelow } from './selection/project.ts';

type Caller = Pick<OperationContext, 'env' | 'cwd' | 'selected'>;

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
  if (share?.problem !== undefined) return refuse(target, share.guest, share.problem, ['restart']);
  if (share !== undefined) return ok({ ...atHome, enterDirectory: enterWorkdir(share, directory) });
  // In a project that has moved, the share still has the old path.
  const moved = workdirs.find(({ host }) => !existsSync(host));
  const project = caller.selected?.project ?? null;
  if (moved === undefined || project === null || !isAtOrBelow(directory, project)) return ok(atHome);
  return refuse(target, moved.guest, `${moved.host} no longer exists`, ['reload', '--shares']);
}

function refuse({ name: node }: GuestTarget, guest: string, problem: string, remedy: NextCommand): Result<never> {
  return fail({
    ...failure('share_not_mounted', { node, guest, problem, next: [[...remedy, node]] }),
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
