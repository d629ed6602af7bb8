// Builds the command overview and usage syntax.
import type { ArgumentSpec, Command } from './command.ts';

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
    'Run "paddock help COMMAND" for the options and examples of a command.',
    '',
    'Exit status: 0 success, 1 failure, 2 usage, 3 capability, 4 conflict,',
    '5 partial, 6 resource, 7 integrity, 130 cancelled.',
  ].join('\n');
}

export function topLevelName({ name }: Command): string {
  return name.split(' ')[0] ?? name;
}

/** The summary of a command such as `disk`, which only contains subcommands. */
export function parentSummary(name: string): string {
  return name === 'network' ? 'Manage the private network' : `Manage ${name}s`;
}

export function argumentSyntax({ name, required, variadic }: ArgumentSpec): string {
  const label = variadic ? `${name}...` : name;
  return required ? `<${label}>` : `[${label}]`;
}
