// Renders paddock(1) from the command table.
import { commands } from '../../src/cli/command-table.ts';
import type { Command, OptionSpec } from '../../src/cli/command.ts';
import { argumentSyntax } from '../../src/cli/help.ts';
import { globalOptions, helpOption } from '../../src/cli/options.ts';
import { exitCodes } from '../../src/core/errors/classes.ts';

interface Release {
  readonly version: string;
  readonly description: string;
  readonly date: Date;
}

export function manualPage({ version, description, date }: Release): string {
  const lines = [
    `.TH PADDOCK 1 ${date.toISOString().slice(0, 10)} "Paddock ${version}" "User Commands"`,
    '.nh',
    '.ad l',
    '.SH NAME',
    `paddock, paddock-inventory, git-remote-paddock \\- ${escape(description)}`,
    '.SH SYNOPSIS',
    `${bold('paddock')} <command> [options]`,
    '.br',
    `${bold('paddock-inventory')} ${escape('--list | --host <name>')}`,
    '.br',
    `${bold('git')} ${escape('fetch | pull | push | ls-remote paddock::[<node>.]<lab>')}`,
    '.SH DESCRIPTION',
    'Paddock runs a lab of QEMU virtual machines, called nodes, from a manifest in the format of an Ansible inventory.',
    `${bold('paddock init')} writes a manifest, ${bold('paddock plan')} previews it, and ${bold('paddock up')} starts the lab.`,
    '.PP',
    `${bold('paddock-inventory')} is an inventory script that connects Ansible to the lab of the current project.`,
    '.PP',
    `${bold('git-remote-paddock')} is the remote helper through which Git reaches the private checkout of a node.`,
    '.SH GLOBAL OPTIONS',
    ...[...globalOptions, helpOption].flatMap(optionItem),
    ...commandSections(),
    '.SH EXIT STATUS',
    `The status is 0 on success, and otherwise gives the class of the error. ${bold('paddock explain')} describes each error.`,
    ...Object.entries(exitCodes).flatMap(([name, status]) => item(String(status), name)),
    '.SH SEE ALSO',
    `The full manual is in ${bold('lib/paddock/docs')} below the installation prefix, which is /usr for a system package.`,
  ];
  return `${lines.join('\n')}\n`;
}

function commandSections(): string[] {
  const lines: string[] = [];
  let previousGroup: string | undefined;
  for (const command of commands) {
    const { group = 'Commands' } = command;
    if (group !== previousGroup) lines.push(`.SH ${escape(group.toUpperCase())}`);
    previousGroup = group;
    lines.push(...commandSection(command));
  }
  return lines;
}

function commandSection({ name, summary, details = '', arguments: args, options, examples }: Command): string[] {
  const usage = ['paddock', name, ...(options.length > 0 ? ['[options]'] : []), ...args.map(argumentSyntax)];
  return [
    `.SS ${escape(usage.join(' '))}`,
    escape(`${summary}. ${details}`.trim()),
    ...args.flatMap((argument) => item(argument.name, argument.description)),
    ...options.flatMap(optionItem),
    ...(examples.length > 0 ? ['.PP', '.RS 4', '.EX', ...examples.map(escape), '.EE', '.RE'] : []),
  ];
}

function optionItem({ flags, description }: OptionSpec): string[] {
  return item(flags, description);
}

function item(term: string, description: string): string[] {
  return ['.TP', bold(term), escape(description)];
}

function bold(text: string): string {
  return `\\fB${escape(text)}\\fR`;
}

/** roff would turn these into typographic characters, which a shell does not accept. */
const escapes: Readonly<Record<string, string>> = {
  '\\': '\\e',
  '-': '\\-',
  "'": '\\(aq',
  '"': '\\(dq',
  '`': '\\(ga',
  '^': '\\(ha',
  '~': '\\(ti',
};

function escape(text: string): string {
  return text.replaceAll(/[\\\-'"`^~]/gu, (character) => escapes[character] ?? character).replaceAll(/^\./gmu, '\\&.');
}
