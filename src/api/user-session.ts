// Applies `vm_forward_agent` and the `workdir` of a share to the session of a caller.
import { createHash } from 'node:crypto';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import type { SshAgent } from '../core/guest/ssh.ts';
import { enterWorkdir, findWorkdirShare } from '../core/guest/workdir.ts';
import type { GuestTarget } from '../ports/guest.ts';
import type { EventSink } from '../ports/host.ts';
import { directories } from './compose.ts';
import type { OperationContext } from './context.ts';
import { checkStartAtHome } from './start-at-home.ts';

type Caller = Pick<OperationContext, 'env'>;

/** Adds the caller's agent and directory, as far as the node asks for them. */
export async function forUserSession(
  target: GuestTarget,
  context: OperationContext,
  events: EventSink,
): Promise<Result<GuestTarget>> {
  const { name: node, sessions } = target;
  const workdirs = (sessions?.workdirs ?? []).map((share) => ({ ...share, host: directories.realPath(share.host) }));
  const atHome = withAgent(target, context);
  // The deleted directory may have been in a share.
  if (context.cwd === null)
    return workdirs.length === 0 ? ok(atHome) : fail(failure('working_directory_gone', { wanted: `node ${node}` }));
  const directory = directories.realPath(context.cwd);
  const share = findWorkdirShare(workdirs, directory);
  if (share === undefined) {
    const checked = await checkStartAtHome({ node, workdirs, directory }, context);
    if (checked.ok && checked.value !== null) events.emit({ kind: 'warning', node, warning: checked.value });
    return checked.ok ? ok(atHome) : checked;
  }
  const { guest, problem } = share;
  if (problem === undefined) return ok({ ...atHome, enterDirectory: enterWorkdir(share, directory) });
  const next = [['restart', node]];
  return fail({ ...failure('share_not_mounted', { node, guest, problem, next }), left: 'nothing' });
}

export function withAgent(target: GuestTarget, caller: Caller): GuestTarget {
  return target.sessions?.forwardAgent === true ? { ...target, agent: findAgent(caller) } : target;
}

export function findAgent({ env }: Caller): SshAgent | undefined {
  const socket = env['SSH_AUTH_SOCK'] ?? '';
  return socket === '' ? undefined : { socket, id: createHash('sha256').update(socket).digest('hex').slice(0, 6) };
}
