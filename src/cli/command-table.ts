// Derives the CLI's commands from the specs.
import { type Field, flagOf } from '../operations/define.ts';
import { type ListedSpec, specs } from '../operations/specs.ts';
import { aliasesOf } from './aliases.ts';
import type { ArgumentSpec, Command, OptionSpec } from './command.ts';
import { ignoredYesOption } from './options.ts';

/** Every command, in help order. */
export const commands: readonly Command[] = Object.values(specs).flatMap((spec) =>
  spec.summary === undefined ? [] : commandOf(spec, spec.summary),
);

/** A command line needs the details and the options of only one command, so they are derived on demand. */
function commandOf(spec: ListedSpec, summary: string): Command {
  return {
    ...spec,
    summary,
    examples: spec.examples ?? [],
    arguments: Object.values(spec.arguments ?? {}).map(argumentOf),
    get details() {
      return detailsOf(spec);
    },
    get options() {
      const options = Object.entries(spec.options ?? {}).flatMap(([key, field]) => optionsOf(key, field));
      // The help lists `--yes` for every command that changes a lab or the host. The parser accepts it for the others too.
      const ignoresYes = spec.changes !== 'nothing' && spec.changes !== 'guest' && !('yes' in spec.fields);
      return ignoresYes ? [...options, ignoredYesOption] : options;
    },
  };
}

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

function detailsOf({ name, details }: ListedSpec): string | undefined {
  const spellings = aliasesOf(name).map(({ parent, alias }) => `${parent} ${alias}`);
  if (spellings.length === 0) return details;
  const note = `Also accepted: ${spellings.join(', ')}.`;
  return details === undefined ? note : `${details} ${note}`;
}
