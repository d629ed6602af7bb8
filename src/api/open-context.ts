// Builds the context of a call on the chosen lab, and does the work that follows a call.
import type { Result } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import { warning } from '../core/warnings/catalog.ts';
import { compose, composeReadOnly, composeSshConfig } from './compose.ts';
import type { OperationContext } from './context.ts';
import type { Environment } from './environment.ts';
import { changesLab, type LabChoice } from './lab-choice.ts';
import { userSshConfig } from './operations/connections.ts';

/** A failure to choose the lab is reported only if the operation asks for the lab's ports. */
export function openContext(choice: Result<LabChoice>, environment: Environment): OperationContext {
  const { env, cwd, signal } = environment;
  return {
    env,
    cwd,
    signal,
    readOnlyPorts: () => (choice.ok ? composeReadOnly(environment) : choice),
    sshConfigPorts: () => (choice.ok ? composeSshConfig(environment) : choice),
    ports: () => (choice.ok ? compose(environment) : Promise.resolve(choice)),
    selected: environment.selected,
    portsOf: (selected) => compose({ ...environment, selected }),
  };
}

/** Updates the SSH configuration after a change. Returns failures as warnings, because the call has already finished. */
export async function finishCall(command: string, context: OperationContext): Promise<readonly Event[]> {
  const ports = changesLab(command) ? context.sshConfigPorts() : null;
  if (ports?.ok !== true) return [];
  const { refreshSshConfig } = await import('../engine/commands/access.ts');
  const failures = await refreshSshConfig(ports.value, { command, config: userSshConfig(context.env).path });
  return failures.map((cause) => ({
    kind: 'warning',
    node: null,
    warning: warning('ssh_config_not_updated', { causes: [cause] }),
  }));
}

export function describeException(error: unknown): { readonly problem: string; readonly stack: string } {
  if (!(error instanceof Error)) return { problem: String(error), stack: '' };
  const [line = ''] = error.message.split('\n');
  return { problem: line, stack: error.stack ?? '' };
}
