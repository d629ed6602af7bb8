// Builds the context of a call on the chosen lab, and does the work that follows a call.
import { describeFailures, plainCommand } from '../core/errors/catalog.ts';
import { type Result, type Failure, ok } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import { type CallName, traits } from '../core/traits.ts';
import { warning } from '../core/warnings/catalog.ts';
import { compose, composeReadOnly, composeSshConfig, labRegistry } from './compose.ts';
import { type OperationContext, type RemoteCalls } from './context.ts';
import type { Environment } from './environment.ts';
import { userSshConfig } from './operations/connections.ts';
import { releaseLab } from './selection/claims.ts';

/** A failure to choose the lab is reported only if the operation asks for the lab's ports. */
export function openContext(choice: Result<unknown>, environment: Environment): OperationContext {
  const { env, cwd, signal } = environment;
  return {
    env,
    cwd,
    signal,
    readOnlyPorts: () => (choice.ok ? composeReadOnly(environment) : choice),
    sshConfigPorts: () => (choice.ok ? composeSshConfig(environment) : choice),
    ports: () => (choice.ok ? compose(environment) : Promise.resolve(choice)),
    selected: environment.selected,
    ...(environment.selected?.remote !== undefined && { remote: lazyRemoteCalls(environment) }),
    contextOf: (selected, changes) => openContext(ok(null), { ...environment, ...changes, selected }),
  };
}

/** Keeps the client out of the start-up of local commands. */
function lazyRemoteCalls(environment: Environment): RemoteCalls {
  let calls: Promise<RemoteCalls> | undefined;
  const load = (): Promise<RemoteCalls> =>
    (calls ??= import('./remote/operations.ts').then(({ openRemoteCalls }) => openRemoteCalls(environment)));
  return {
    run: async (...args) => (await load()).run(...args),
    finish: async (...args) => (await load()).finish(...args),
    close: async () => (await calls)?.close(),
  };
}

/** Updates the SSH configuration and the registry after a change. Failures are events, because the call has finished. */
export async function finishCall(command: CallName, context: OperationContext): Promise<readonly Event[]> {
  if (traits[command].changes !== 'nodes') return [];
  const failures = await (context.remote?.finish(command, context) ?? finishLocally(command, context));
  const events = failures.map(
    (cause): Event => ({
      kind: 'warning',
      node: null,
      warning: warning('ssh_config_not_updated', { causes: [cause] }),
    }),
  );
  // A first `up` that has created nothing must not make its directory a project.
  const { newProject, project, selectedBy } = context.selected ?? {};
  const isUnused = selectedBy === 'directory' && newProject !== undefined && newProject === project;
  return command === 'purge' || isUnused ? [...events, ...(await releaseName(context, isUnused))] : events;
}

/** A remote lab keeps its name, because the record of its server keeps the project's next `up` on that server. */
async function releaseName({ selected, env }: OperationContext, isNew: boolean): Promise<readonly Event[]> {
  const { name = null, home = '' } = selected ?? {};
  if (name === null || (await labRegistry.contents(home)) !== 'nothing') return [];
  const released = await releaseLab(env, name, { ifSafe: !isNew });
  if (released.ok && released.value) return [];
  const cause = released.ok
    ? "its directory would otherwise select another project's lab"
    : describeFailures(released.failures);
  return [
    {
      kind: 'note',
      text: `note: lab ${name} stays in the list: ${cause}. To remove it, run: ${plainCommand(['forget', name])}`,
    },
  ];
}

async function finishLocally(command: string, context: OperationContext): Promise<readonly Failure[]> {
  const ports = context.sshConfigPorts();
  if (!ports.ok) return [];
  const { refreshSshConfig } = await import('../engine/commands/guests/access.ts');
  return refreshSshConfig(ports.value, { command, config: userSshConfig(context.env).path });
}

export function describeException(error: unknown): { readonly problem: string; readonly stack: string } {
  if (!(error instanceof Error)) return { problem: String(error), stack: '' };
  const [line = ''] = error.message.split('\n');
  return { problem: line, stack: error.stack ?? '' };
}
