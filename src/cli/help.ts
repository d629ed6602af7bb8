// Builds the command overviews and usage syntax.
import type { ArgumentSpec, Command } from './command.ts';

export const programSummary = 'Run local Linux virtual machines from a declarative manifest.';

const commandHelpHint = 'Run "paddock help COMMAND" for the options and examples of a command.';

/** In the order in which a new user needs them. */
const everydayCommands = [
  'setup',
  'init',
  'plan',
  'up',
  'status',
  'ssh',
  'exec',
  'ansible-playbook',
  'logs',
  'provision',
  'reload',
  'recreate',
  'stop',
  'destroy',
  'explain',
];

/** The output of `paddock` alone. It must fit a terminal of 24 lines and 80 columns. */
export function everydayHelp(commands: readonly Command[]): string {
  return [
    'Usage: paddock [options] [command]',
    '',
    introduction(commands),
    '',
    'Run "paddock help" for all commands, such as snapshot, clone and network.',
    commandHelpHint,
  ].join('\n');
}

/** The summary of the program and its everyday commands, with which both top-level help texts begin. */
export function introduction(commands: readonly Command[]): string {
  const width = Math.max(...everydayCommands.map((name) => name.length));
  const listed = everydayCommands.flatMap((name) => commands.find((command) => command.name === name) ?? []);
  return [
    programSummary,
    '',
    'Everyday commands:',
    ...listed.map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`),
  ].join('\n');
}

/** The part of the top-level help that lists the commands by task. */
export function commandOverview(commands: readonly Command[]): string {
  const names = [...new Set(commands.map(topLevelName))];
  const width = Math.max(...names.map((name) => name.length));
  const lines = ['', 'Commands:'];
  let previousGroup: string | undefined;
  for (const name of names) {
    const group = commands.find((command) => topLevelName(command) === name)?.group;
    if (group !== undefined && group !== previousGroup) lines.push(` ${group}:`);
    previousGroup = group;
    const summary = commands.find((command) => command.name === name)?.summary ?? parentSummary(name);
    lines.push(`  ${name.padEnd(width)}  ${summary}`);
  }
  return [
    ...lines,
    '',
    commandHelpHint,
    '',
    'Exit status: 0 success, 1 failure, 2 usage, 3 capability, 4 conflict,',
    '5 partial, 6 resource, 7 integrity, 10 changes or problems with --exit-code,',
    '130 cancelled. exec, ssh and the Ansible commands return the status of their',
    'program, or 255 if Paddock cannot run it.',
  ].join('\n');
}

export function topLevelName({ name }: Command): string {
  return name.split(' ')[0] ?? name;
}

const parentSummaries: Readonly<Record<string, string>> = {
  snapshot: 'Save the state of nodes, and return to it later',
  network: 'Partition, delay, capture or connect the network',
  fault: 'Pause a node, stall its disks, and heal faults',
  disk: 'List, export, restore and delete data disks',
  image: 'Download, build, import and delete base images',
};

/** The summary of a command such as `disk`, which only contains subcommands. */
export function parentSummary(name: string): string {
  return parentSummaries[name] ?? `Manage ${name}s`;
}

export function argumentSyntax({ name, required, variadic }: ArgumentSpec): string {
  const label = variadic ? `${name}...` : name;
  return required ? `<${label}>` : `[${label}]`;
}
