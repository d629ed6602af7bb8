import { commands } from '../../../src/cli/command-table.ts';
import type { Command } from '../../../src/cli/command.ts';
import { argumentSyntax } from '../../../src/cli/help.ts';
import { globalOptions, helpOption } from '../../../src/cli/options.ts';

/** Renders docs/reference/commands.md from the command table. */
export function commandReference(): string {
  const groups = [...new Set(commands.map(({ group }) => group))];
  const members = (group?: string) => commands.filter((command) => command.group === group);
  const link = ({ name }: Command) => `[${name}](#paddock-${name.replaceAll(' ', '-')})`;
  const blocks = [
    '# Commands',
    '<!-- Generated from the specs in src/operations/ by `npm run generate`. Do not edit. -->',
    table(
      ['Task', 'Commands'],
      groups.map((group) => [group, members(group).map(link).join(', ')]),
    ),
    'The [reason codes](codes.md#errors) list the exit status of each failure.',
    '## Global options',
    table(['Option', 'Description'], [...globalOptions, helpOption].map(optionRow)),
    ...groups.flatMap((group) => [`## ${group}`, ...members(group).flatMap(section)]),
  ];
  return `${blocks.join('\n\n')}\n`;
}

function section({ name, summary, details = '', arguments: args, options, examples }: Command): string[] {
  const usage = ['paddock', name, ...(options.length > 0 ? ['[options]'] : []), ...args.map(argumentSyntax)];
  const rows = [...args.map((arg) => [`\`${arg.name}\``, arg.description]), ...options.map(optionRow)];
  return [
    `### paddock ${name}`,
    `${summary}. ${details}`.trim(),
    `Usage: \`${usage.join(' ')}\``,
    ...(rows.length > 0 ? [table(['Argument or option', 'Description'], rows)] : []),
    ...(examples.length > 0 ? [['```sh', ...examples, '```'].join('\n')] : []),
  ];
}

function optionRow({ flags, description }) {
  return [`\`${flags}\``, description];
}

function table(header, rows) {
  return [header, header.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}
