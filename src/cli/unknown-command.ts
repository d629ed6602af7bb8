// The error for an unknown command, which suggests the user's line with another command in it.
import { nearestName } from '../core/base/text.ts';
import { plainCommand } from '../core/errors/catalog.ts';
import { failure, type Failure } from '../core/errors/result.ts';
import type { ArgumentSpec, Command, GlobalOptions } from './command.ts';
import { equivalentCommands, suggestCommands } from './hints.ts';
import { hasYesOption } from './options.ts';

type LabOptions = Pick<GlobalOptions, 'home' | 'lab' | 'remote'>;

/** `words` is the command line without its global options. */
export function unknownCommand(words: readonly string[], commands: readonly Command[], lab: LabOptions): Failure {
  const [first = '', second] = words;
  // With operands, `run` most likely means a command in a node.
  if (first === 'run' && second !== undefined && !second.startsWith('-')) {
    const rest = words[2] === '--' ? words.slice(1) : ['--', ...words.slice(1)];
    return failure('unknown_command', { name: first, suggested: [correctedLine('exec', rest, lab)] });
  }
  const names = commands.map(({ name }) => name);
  const group = names.filter((name) => name.startsWith(`${first} `));
  const name = group.length > 0 ? `${first} ${second ?? ''}`.trim() : first;
  const equivalents = equivalentCommands(words);
  const guesses =
    equivalents ?? (group.length > 0 ? nearestMember(group, second) : suggestCommands(first, names, second));
  if (guesses.length === 0) return failure('unknown_command', { name, suggested: group });
  // The synonym `images` is one word of the line, and `box list` is two.
  const isPair = (guess: string): boolean =>
    equivalents === null ? guess.includes(' ') : equivalents !== equivalentCommands([first]);
  const suggested = guesses.map((guess) => {
    const command = commands.find((each) => each.name === guess.replace(/ --.*/u, ''));
    // The operands of another tool's command often have another meaning, except for the nodes.
    const keepsRest = equivalents === null || command?.arguments.some(isNodeSelection) === true;
    const rest = keepsRest ? words.slice(isPair(guess) ? 2 : 1) : [];
    // A guess is never confirmed in advance.
    const confirms = command !== undefined && hasYesOption(command);
    return correctedLine(guess, confirms ? rest.filter((word) => word !== '--yes' && word !== '-y') : rest, lab);
  });
  return failure('unknown_command', { name, suggested });
}

function isNodeSelection({ name, required }: ArgumentSpec): boolean {
  return name.startsWith('node') && !required;
}

function nearestMember(group: readonly string[], typed: string | undefined): readonly string[] {
  const members = new Map(group.map((name) => [name.slice(name.indexOf(' ') + 1), name]));
  const nearest = typed === undefined ? null : nearestName(typed, [...members.keys()]);
  return nearest === null ? [] : [members.get(nearest) ?? nearest];
}

/** Keeps the lab and the nodes, without which the line would act on others. */
function correctedLine(guess: string, rest: readonly string[], { home, lab, remote }: LabOptions): string {
  const command = guess.split(' ');
  if (command.includes('help') || command.includes('--help')) return plainCommand(command);
  const options = Object.entries({ home, lab, remote }).flatMap(([name, value]) => (value ? [`--${name}`, value] : []));
  return plainCommand([...options, ...command, ...rest]);
}
