// Decides what `ssh` and `exec` run, and on which nodes.
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import { shellCommand } from '../../core/guest/session.ts';
import type { CallContext } from '../other-operations.ts';
import type { InputOf, OptionsOf } from '../specs.ts';
import type { GuestCommand, SessionRequest } from './sessions.ts';

/** A command for one node runs in a session. A group or `--all` needs the operation `exec nodes`. */
type ResolvedExec = { readonly single: GuestCommand } | { readonly several: InputOf<'exec nodes'> };

export function resolveSsh({
  node,
  command,
  values,
  remoteForward,
  ...options
}: OptionsOf<'resolve ssh'>): SessionRequest {
  const forwarding = { ...options, remote: remoteForward };
  return { command: 'ssh', node, argv: shellCommand(command), env: values, forwarding };
}

export async function resolveExec(
  { node, command: argv, values: env, all, parallel }: OptionsOf<'resolve exec'>,
  context: CallContext,
): Promise<Result<ResolvedExec>> {
  if (all) return ok({ several: { nodes: null, argv, env, parallel } });
  if (node !== null) {
    const members = await context.operations['group members']({ name: node }, context);
    if (!members.ok) return members;
    if (members.value !== null) return ok({ several: { nodes: [node], argv, env, parallel } });
  }
  if (parallel !== undefined) return usageError('--parallel requires --all, or a group before --');
  return ok({ single: { node, argv, env } });
}
