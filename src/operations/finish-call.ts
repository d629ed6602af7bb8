// Does the work that follows a call.
import { describeFailures, plainCommand } from '../core/errors/catalog.ts';
import type { Failure } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import { warning } from '../core/warnings/catalog.ts';
import { labRegistry } from '../lab/compose.ts';
import type { OperationContext } from '../lab/context.ts';
import { releaseLab } from '../lab/selection/selection.ts';
import { userSshConfig } from '../lab/user-ssh-config.ts';
import { type CallName, specs } from './specs.ts';

/** Updates the SSH configuration and the registry after a change. Failures are events, because the call has finished. */
export async function finishCall(command: CallName, context: OperationContext): Promise<readonly Event[]> {
  if (specs[command].changes !== 'nodes') return [];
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
  const { refreshSshConfig } = await import('../engine/guests/guests.ts');
  return refreshSshConfig(ports.value, { command, config: userSshConfig(context.env).path });
}
