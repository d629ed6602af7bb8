// Derives the CLI's commands from the specs.
import { flagOf } from '../operations/command-line.ts';
import type { Field } from '../operations/define.ts';
import { specs } from '../operations/specs.ts';
import { aliasesOf } from './aliases.ts';
import type { ArgumentSpec, Command, OptionSpec } from './command.ts';
import { hasYesOption, ignoredYesOption } from './options.ts';

/** Every command, in help order. */
export const commands: readonly Command[] = Object.values(specs).flatMap(({ summary, examples = [], ...spec }) => {
  if (summary === undefined) return [];
  const args = Object.values(spec.arguments ?? {}).map(argumentOf);
  const options = Object.entries(spec.options ?? {}).flatMap(([key, field]) => optionsOf(key, field));
  // The help lists `--yes` for every command that changes a lab or the host. The parser accepts it for the others too.
  if (spec.changes !== 'nothing' && spec.changes !== 'guest' && !hasYesOption({ options }))
    options.push(ignoredYesOption);
  return withAliasNote({ ...spec, summary, examples, arguments: args, options });
});

function argumentOf({ value = '', description = '', required, repeats, choices }: Field): ArgumentSpec {
  return { name: value, required: required === true, variadic: repeats === true, description, choices };
}

/** `--NAME` must precede `--no-NAME`. Otherwise the parser would make `--NAME` the default. */
function optionsOf(key: string, field: Field): readonly OptionSpec[] {
  const { description, negation, short, value, repeats: repeatable } = field;
  const name = flagOf(key, field);
  const words = [...(short === undefined ? [] : [`-${short},`]), `--${name}`];
  if (value !== undefined) words.push(value.startsWith('[') ? value : `<${value}>`);
  return [
    ...(description === undefined ? [] : [{ flags: words.join(' '), description, repeatable }]),
    ...(negation === undefined ? [] : [{ flags: `--no-${name}`, description: negation }]),
  ];
}

function withAliasNote(command: Command): Command {
  const spellings = aliasesOf(command.name).map(({ parent, alias }) => `${parent} ${alias}`);
  if (spellings.length === 0) return command;
  const note = `Also accepted: ${spellings.join(', ')}.`;
  return { ...command, details: command.details === undefined ? note : `${command.details} ${note}` };
}
