// The list of all CLI commands.
import { traits } from '../core/traits.ts';
import { aliasesOf } from './aliases.ts';
import type { Command } from './command.ts';
import { consoleCommand, cpCommand, execCommand, sshCommand } from './commands/access.ts';
import { ansibleCommands } from './commands/ansible.ts';
import { portCommand, tunnelCommand } from './commands/port.ts';
import { provisionCommand } from './commands/provision.ts';
import {
  planCommand,
  recreateCommand,
  reloadCommand,
  resizeCommand,
  upCommand,
  validateCommand,
} from './commands/apply.ts';
import { archiveCommands } from './commands/archive.ts';
import { captureCommand } from './commands/capture.ts';
import { changesCommand } from './commands/changes.ts';
import { cloneCommand } from './commands/clone.ts';
import { hostsCommand, inventoryCommand, proxyCommand, sshConfigCommand } from './commands/connections.ts';
import { diskCommands } from './commands/disk.ts';
import { faultCommands } from './commands/fault.ts';
import { groupsCommand } from './commands/groups.ts';
import { imageCommands } from './commands/image.ts';
import { historyCommand, historyShowCommand, recoverCommand, statusCommand } from './commands/inspect.ts';
import { labCommands } from './commands/labs.ts';
import {
  destroyCommand,
  purgeCommand,
  restartCommand,
  resumeCommand,
  startCommand,
  stopCommand,
  suspendCommand,
  unprotectCommand,
} from './commands/lifecycle.ts';
import { logsCommand } from './commands/logs.ts';
import { hostNetworkCommands, hostsFileCommands, networkFaultCommands } from './commands/network.ts';
import {
  completionCommand,
  doctorCommand,
  explainCommand,
  initCommand,
  setupCommand,
  versionCommand,
} from './commands/setup.ts';
import { snapshotCommands } from './commands/snapshot.ts';
import { hasYesOption, ignoredYesOption } from './options.ts';

const groups: Readonly<Record<string, readonly Command[]>> = {
  'Create and change a lab': [
    initCommand,
    validateCommand,
    planCommand,
    upCommand,
    provisionCommand,
    reloadCommand,
    resizeCommand,
    recreateCommand,
  ],
  'Start, stop and delete nodes': [
    startCommand,
    stopCommand,
    restartCommand,
    suspendCommand,
    resumeCommand,
    destroyCommand,
    purgeCommand,
    unprotectCommand,
  ],
  'Save, restore and copy a lab': [...snapshotCommands, cloneCommand, ...archiveCommands],
  'Connect to nodes': [
    sshCommand,
    execCommand,
    ...ansibleCommands,
    consoleCommand,
    cpCommand,
    portCommand,
    tunnelCommand,
    proxyCommand,
    sshConfigCommand,
    inventoryCommand,
    hostsCommand,
    ...hostsFileCommands,
  ],
  'Inspect and recover': [
    statusCommand,
    changesCommand,
    groupsCommand,
    logsCommand,
    historyCommand,
    historyShowCommand,
    recoverCommand,
  ],
  'Manage the network': [...hostNetworkCommands, ...networkFaultCommands, captureCommand],
  'Rehearse failures': faultCommands,
  'Manage labs': labCommands,
  'Manage disks and images': [...diskCommands, ...imageCommands],
  'Set up the host': [doctorCommand, setupCommand, completionCommand(() => commands)],
  'Get help': [explainCommand, versionCommand],
};

/** Every command, in help order. */
export const commands: readonly Command[] = Object.entries(groups).flatMap(([group, members]) =>
  members.map((command) => withAliasNote(withYesOption({ ...command, group }))),
);

/** Lists `--yes` for every command that changes a lab or the host. The parser accepts it for the others too. */
function withYesOption(command: Command): Command {
  const { changes } = traits[command.name];
  if (changes === 'nothing' || changes === 'guest' || hasYesOption(command)) return command;
  return { ...command, options: [...command.options, ignoredYesOption] };
}

function withAliasNote(command: Command): Command {
  const spellings = aliasesOf(command.name).map(({ parent, alias }) => `${parent} ${alias}`);
  if (spellings.length === 0) return command;
  const note = `Also accepted: ${spellings.join(', ')}.`;
  return { ...command, details: command.details === undefined ? note : `${command.details} ${note}` };
}
