// The commands that change the host's network or its hosts file, with sudo.
import { confirmedCommandLine } from '../core/commands/lines.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { describeLab } from '../lab/environment.ts';
import { noServer, requestedServer } from '../lab/selection/selection.ts';
import {
  confirmHostChange,
  planBridgeInstall,
  planBridgeUninstall,
  planConnect,
  planDisconnect,
  planHostsInstall,
  planHostsUninstall,
} from '../operations/network/host-network.ts';
import { openAsOwner, type OwnedLab } from '../operations/network/lab-owner.ts';
import type { OptionsOf } from '../operations/specs.ts';
import { success } from '../ui/outcomes.ts';
import { warningMessages } from '../ui/warnings.ts';
import type { CommandResult, Invocation } from './command.ts';

type HostRequest = OptionsOf<'network connect'> & Partial<Pick<OptionsOf<'network install'>, 'file'>>;

const planners = () => ({
  'network connect': planConnect,
  'network disconnect': planDisconnect,
  'network install': planBridgeInstall,
  'network uninstall': planBridgeUninstall,
  'hosts install': planHostsInstall,
  'hosts uninstall': planHostsUninstall,
});

export async function changeHost(
  name: keyof ReturnType<typeof planners>,
  request: HostRequest,
  invocation: Invocation,
): Promise<CommandResult> {
  const opened = await openLab(name, request, invocation);
  if (!opened.ok) return opened;
  const { lab, ports, shell } = opened.value;
  const heading = name.startsWith('hosts ') ? 'changes to /etc/hosts:' : 'commands to run as root:';
  const change = await planners()[name](ports, { file: request.file ?? null, cwd: invocation.cwd });
  if (!change.ok) return change;
  const { plan, script, finish: changeLab } = change.value;
  const apply = async (): Promise<Result<void>> => {
    const applied = script === null ? ok(undefined) : await shell(script);
    return applied.ok && changeLab !== undefined ? changeLab(invocation.signal) : applied;
  };
  const warnings = warningMessages(change.value.warnings, invocation.commandOptions);
  const lines = [
    ...(script === null ? [] : [heading, ...plan.map((line) => `  ${line}`)]),
    ...warnings.map((text) => `warning: ${text}`),
  ];
  const finish = (status: string, summary: string, shown = [describeLab(lab), ...lines]): CommandResult =>
    success({
      json: { status, home: lab.home, uid: ports.resources.uid(), plan, warnings },
      text: [...shown, `${name}: ${summary}`].join('\n'),
    });
  if (script === null && changeLab === undefined) return finish('unchanged', 'nothing to do');
  if (request.dryRun) return finish('planned', 'dry run, nothing was changed');
  // Only the commands that run as root need consent.
  if (script === null || request.yes) {
    const applied = await apply();
    return applied.ok ? finish('changed', 'done') : applied;
  }

  const approved = await confirmHostChange(ports, {
    lines,
    command: name,
    nonInteractiveCommand: confirmedCommandLine(name, { user: request.user }),
  });
  // The name may be that of another user's lab, which the caller's own selection has not found.
  const commandOptions = {
    ...invocation.commandOptions,
    lab: invocation.commandOptions.lab ?? invocation.global.lab ?? null,
  };
  if (!approved.ok) return { kind: 'failed', failures: approved.failures, report: null, commandOptions };
  // A node may have started during the prompt. The other commands' scripts fail by themselves if the host has changed.
  const current = name === 'network uninstall' ? await planBridgeUninstall(ports) : change;
  const applied = current.ok ? await apply() : current;
  return applied.ok ? finish('changed', 'done', []) : applied;
}

export async function openLab(
  command: string,
  { file = null, user }: Pick<HostRequest, 'file' | 'user'>,
  invocation: Invocation,
): Promise<Result<OwnedLab>> {
  const requested = requestedServer(invocation.global.remote ?? null, invocation.env);
  if (!requested.ok) return requested;
  const server = requested.value ?? invocation.selected?.remote?.server;
  if (server !== undefined && server !== noServer) return fail(failure('remote_unsupported', { server, command }));
  return openAsOwner(invocation.environment, {
    lab: invocation.global.lab ?? null,
    file,
    user,
    words: command.split(' '),
  });
}
