// Applies `vm_forward_agent` and the `workdir` of a share to the session of a caller.
import { fail, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import type { Forwarding } from '../core/guest/session.ts';
import { enterWorkdir, findWorkdirShare } from '../core/guest/workdir.ts';
import { requireProtected } from '../core/shares/upkeep.ts';
import type { GuestTarget } from '../ports/guest.ts';
import type { EventSink } from '../ports/host.ts';
import { type Caller, checkAgent, findAgent } from './agent.ts';
import { directories } from './compose.ts';
import type { OperationContext } from './context.ts';
import { checkStartAtHome } from './start-at-home.ts';
import { describeUndecodableDirectory } from './working-directory.ts';

/** Adds the caller's agent and directory, as far as the node asks for them. */
export async function forUserSession(
  target: GuestTarget,
  context: OperationContext,
  events: EventSink,
): Promise<Result<GuestTarget>> {
  const { name: node, sessions } = target;
  const workdirs = (sessions?.workdirs ?? []).map((share) => ({ ...share, host: directories.realPath(share.host) }));
  const atHome = await withAgent(target, context);
  // The deleted directory may have been in a share.
  if (context.cwd === null)
    return workdirs.length === 0 ? ok(atHome) : fail(failure('working_directory_gone', { wanted: `node ${node}` }));
  const directory = directories.realPath(context.cwd);
  const share = findWorkdirShare(workdirs, directory);
  const allowed = requireProtected(target.unprotected, [share?.guest ?? '.']);
  if (!allowed.ok) return allowed;
  if (share === undefined) {
    const checked = await checkStartAtHome({ node, workdirs, directory }, context);
    if (checked.ok && checked.value !== null) events.emit({ kind: 'warning', node, warning: checked.value });
    return checked.ok ? ok(atHome) : checked;
  }
  const undecodable = describeUndecodableDirectory(context.cwd);
  if (undecodable !== null) return usageError(undecodable);
  const { guest, problem } = share;
  if (problem === undefined) return ok({ ...atHome, enterDirectory: enterWorkdir(share, directory) });
  const next = [['restart', node]];
  return fail({ ...failure('share_not_mounted', { node, guest, problem, next }), left: 'nothing' });
}

export async function withAgent(target: GuestTarget, caller: Caller): Promise<GuestTarget> {
  if (target.sessions?.forwardAgent !== true) return target;
  return { ...target, agent: (await findAgent(target.name, caller)).agent };
}

/**
 * Applies `ssh -A`, which is dropped if there is no agent. Reports an unusable agent for that option and for a shell.
 * Other commands stay silent, because a script runs many of them.
 */
export async function withAgentOption(
  guest: GuestTarget,
  { forwarding, argv }: { readonly forwarding?: Forwarding; readonly argv: readonly string[] },
  caller: Caller,
  events: EventSink,
): Promise<{ readonly guest: GuestTarget; readonly forwarding?: Forwarding }> {
  const hasOption = forwarding?.forwardAgent === true;
  const isShell = argv.length === 0 && forwarding?.forwardOnly !== true;
  if (!hasOption && !(isShell && guest.sessions?.forwardAgent === true))
    return { guest, ...(forwarding && { forwarding }) };
  const choice = await findAgent(guest.name, caller);
  for (const text of await checkAgent(choice, hasOption ? '-A' : 'vm_forward_agent'))
    events.emit({ kind: 'note', text });
  const forwardAgent = hasOption && choice.agent !== undefined;
  return {
    guest: { ...guest, agent: choice.agent },
    ...(forwarding && { forwarding: { ...forwarding, forwardAgent } }),
  };
}
