// Builds the context of a call on the chosen lab, and does the work that follows a call.
import { type Result, type Failure, ok } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import { type CallName, traits } from '../core/traits.ts';
import { warning } from '../core/warnings/catalog.ts';
import { compose, composeReadOnly, composeSshConfig } from './compose.ts';
import { type OperationContext, type RemoteCalls } from './context.ts';
import type { Environment, LabPorts } from './environment.ts';
import { userSshConfig } from './operations/connections.ts';
import { claimLab } from './selection/claims.ts';
import { findRehearsal } from './ansible/rehearsal.ts';

/** A failure to choose the lab is reported only if the operation asks for the lab's ports. */
export function openContext(choice: Result<unknown>, environment: Environment): OperationContext {
  const { env, cwd, signal } = environment;
  return {
    env,
    cwd,
    signal,
    readOnlyPorts: () => (choice.ok ? composeReadOnly(environment) : choice),
    sshConfigPorts: () => (choice.ok ? composeSshConfig(environment) : choice),
    ports: () => (choice.ok ? composeWithClaim(environment) : Promise.resolve(choice)),
    selected: environment.selected,
    ...(environment.selected?.remote !== undefined && { remote: lazyRemoteCalls(environment) }),
    contextOf: (selected, changes) => openContext(ok(null), { ...environment, ...changes, selected }),
  };
}

async function composeWithClaim(environment: Environment): Promise<Result<LabPorts>> {
  const { selected, env, cwd } = environment;
  const ports = await compose(environment);
  if (!ports.ok || selected === undefined) return ports;
  return ok({
    ...ports.value,
    async claimLab({ kind }) {
      const claimed = await claimLab(selected, { env, cwd, file: kind === 'stdin' ? '-' : null });
      if (claimed.ok && claimed.value !== null) await uninstallSshNames(environment, ports.value);
      return claimed;
    },
  });
}

/** A project that takes over an empty lab has not asked for the SSH names that the lab's earlier project installed. */
async function uninstallSshNames(environment: Environment, { events }: LabPorts): Promise<void> {
  const ports = composeSshConfig(environment);
  const config = userSshConfig(environment.env).path;
  const excluded = ports.ok ? await ports.value.sshConfig.exclude(config) : ports;
  if (!excluded.ok)
    events.emit({
      kind: 'warning',
      node: null,
      warning: warning('ssh_config_not_updated', { causes: excluded.failures }),
    });
  else if (excluded.value === 'excluded')
    events.emit({
      kind: 'note',
      text: `note: ${config} no longer includes this lab, which has passed to another project`,
    });
}

/** Keeps the client out of the start-up of local commands. */
function lazyRemoteCalls(environment: Environment): RemoteCalls {
  let calls: Promise<RemoteCalls> | undefined;
  const load = (): Promise<RemoteCalls> =>
    (calls ??= import('./remote/operations.ts').then(({ openRemoteCalls }) => openRemoteCalls(environment)));
  return {
    run: async (...args) => (await load()).run(...args),
    finish: async (...args) => (await load()).finish(...args),
    operations: async () => (await load()).operations(),
    close: async () => (await calls)?.close(),
  };
}

/** Updates the SSH configuration after a change. Returns failures as warnings, because the call has already finished. */
export async function finishCall(command: CallName, context: OperationContext): Promise<readonly Event[]> {
  if (traits[command].changes !== 'nodes') return [];
  const failures = await (context.remote?.finish(command, context) ?? finishLocally(command, context));
  return failures.map((cause) => ({
    kind: 'warning',
    node: null,
    warning: warning('ssh_config_not_updated', { causes: [cause] }),
  }));
}

async function finishLocally(command: string, context: OperationContext): Promise<readonly Failure[]> {
  const ports = context.sshConfigPorts();
  if (!ports.ok) return [];
  const { refreshSshConfig } = await import('../engine/commands/guests/access.ts');
  return refreshSshConfig(ports.value, { command, config: userSshConfig(context.env).path }, () =>
    findRehearsal({}, context),
  );
}

export function describeException(error: unknown): { readonly problem: string; readonly stack: string } {
  if (!(error instanceof Error)) return { problem: String(error), stack: '' };
  const [line = ''] = error.message.split('\n');
  return { problem: line, stack: error.stack ?? '' };
}
