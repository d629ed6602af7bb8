// Builds the command overview, usage syntax and suggestions for mistyped commands.
import { nearestName } from '../core/base/text.ts';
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

/** Suggests commands for an unknown name, with the most likely first. */
export function suggestCommands(input: string, names: readonly string[]): readonly string[] {
  const key = input.toLowerCase();
  const known = Object.hasOwn(synonyms, key) ? synonyms[key] : undefined;
  if (known !== undefined) return known;
  const nearest = nearestName(input, names);
  return nearest === null ? [] : [nearest];
}

/**
 * Command names from other tools. They are suggestions rather than aliases, because a wrong guess could delete data.
 */
const synonyms: { readonly [word: string]: readonly string[] } = {
  down: ['stop', 'destroy'],
  halt: ['stop'],
  poweroff: ['stop'],
  shutdown: ['stop'],
  kill: ['stop --force'],
  rm: ['destroy'],
  remove: ['destroy'],
  delete: ['destroy'],
  undefine: ['destroy'],
  clean: ['purge'],
  nuke: ['purge'],
  apply: ['up'],
  create: ['up'],
  converge: ['up'],
  deploy: ['up'],
  launch: ['up'],
  run: ['up', 'exec'],
  boot: ['start'],
  hibernate: ['suspend'],
  reboot: ['restart'],
  ps: ['status'],
  ls: ['list', 'status'],
  info: ['status'],
  shell: ['ssh'],
  login: ['ssh'],
  connect: ['ssh', 'console'],
  log: ['logs'],
  diff: ['plan'],
  check: ['validate'],
  lint: ['validate'],
  new: ['init'],
  rebuild: ['recreate'],
  images: ['image list'],
  pull: ['image pull'],
  prune: ['image prune'],
  build: ['image build'],
  import: ['image import'],
};
