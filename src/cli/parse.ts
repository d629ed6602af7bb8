// Parses the command line against the command table.
import { isUtf8 } from 'node:buffer';
import { Command as Parser, CommanderError, InvalidArgumentError, Option } from 'commander';
import type { NextCommand } from '../core/errors/classes.ts';
import { failure, type Failure } from '../core/errors/result.ts';
import { parseAddress } from '../core/spec/addresses.ts';
import { readRawCommandLine } from '../lab/compose.ts';
import { aliases } from './aliases.ts';
import type { Command, GlobalOptions, Invocation, OptionSpec } from './command.ts';
import { argumentSyntax, commandOverview, everydayHelp, introduction, parentSummary, topLevelName } from './help.ts';
import { optionHint } from './hints.ts';
import { globalOptions, hasYesOption, helpOption, ignoredYesOption } from './options.ts';
import { unknownCommand } from './unknown-command.ts';

export type CommandLine =
  | { readonly kind: 'run'; readonly command: Command; readonly input: CommandInput; readonly global: GlobalOptions }
  | { readonly kind: 'help'; readonly text: string }
  | { readonly kind: 'version' }
  /** `commandName` is the first operand, if there is one. */
  | { readonly kind: 'invalid'; readonly failures: readonly Failure[]; readonly commandName: string | null };

export type CommandInput = Pick<Invocation, 'arguments' | 'options' | 'omitsNode' | 'asGuestCommand'>;

interface Selection {
  readonly command: Command;
  readonly input: CommandInput;
}

interface ParseContext {
  readonly argv: readonly string[];
  readonly printed: string;
  readonly root: Parser;
  readonly commands: readonly Command[];
}

const labOption = /^--(?:home|lab|remote)(?:=|$)/u;

/** Parses a command line. Never prints or exits. */
export function parseCommandLine(argv: readonly string[], commands: readonly Command[]): CommandLine {
  const printed: string[] = [];
  const selections: Selection[] = [];
  const root = rootParser(commands, (text) => printed.push(text));
  const servers: string[] = [];
  root.on('option:remote', (server: string) => servers.push(server));
  for (const command of candidateCommands(argv, commands)) {
    addCommand(root, command, (input) => selections.push({ command, input }));
  }
  try {
    const args = resolveAlias(separateGuestCommand(argv, commands), commands);
    root.parse([...args], { from: 'user' });
  } catch (error) {
    if (error instanceof CommanderError)
      return interpretExit(error, { argv, printed: printed.join(''), root, commands });
    throw error;
  }
  const [selected] = selections;
  if (selected === undefined) return { kind: 'help', text: root.helpInformation() + commandOverview(commands) };
  const failures = [...emptyArguments(selected), ...(selected.command.name === 'ssh' ? forwardsAmong(servers) : [])];
  if (failures.length > 0) return { kind: 'invalid', failures, commandName: selected.command.name };
  return {
    kind: 'run',
    command: selected.command,
    input: markOmittedNode(selected, argv),
    global: readGlobalOptions(root),
  };
}

function markOmittedNode({ command, input }: Selection, argv: readonly string[]): CommandInput {
  const followsSeparator = argv.indexOf('--') === argv.length - input.arguments.length - 1;
  if (command.takesGuestCommand !== true) return input;
  if (followsSeparator) return { ...input, omitsNode: true };
  const asGuestCommand = withSeparator(argv, command, labOption);
  return asGuestCommand === null ? input : { ...input, asGuestCommand };
}

/**
 * The line with `--` before its first operand. Returns null if it has no operand, or already has `--`.
 * An option that selects the lab stays Paddock's. `repeated` matches those that the formatter of suggestions adds.
 */
function withSeparator(argv: readonly string[], command: Command, repeated: RegExp): NextCommand | null {
  const options: string[] = [];
  const words: string[] = [];
  let hasName = false;
  for (let index = 0; index < argv.length; index += 1) {
    const arg = argv[index] ?? '';
    if (arg === '--' || (arg === '--all' && words.length === 0)) return null;
    if (arg.startsWith('-') && arg !== '-') {
      const length = takesNextArgument(arg, [...globalOptions, ...command.options]) ? 2 : 1;
      const list = words.length === 0 || labOption.test(arg) ? options : words;
      if (!repeated.test(arg)) list.push(...argv.slice(index, index + length));
      index += length - 1;
    } else if (!hasName) hasName = true;
    else if (words.length === 0) words.push(arg);
    else return [command.name, ...options, '--', ...words, ...argv.slice(index)];
  }
  return words.length === 0 ? null : [command.name, ...options, '--', ...words];
}

/** Inserts `--` before the arguments of another program, such as the `-a` in `exec meta uname -a`. */
export function separateGuestCommand(argv: readonly string[], commands: readonly Command[]): readonly string[] {
  let command: Command | undefined;
  let hasTarget = false;
  for (let index = 0; index < argv.length; index += 1) {
    const arg = argv[index] ?? '';
    if (arg === '--') return argv;
    if (arg.startsWith('-') && arg !== '-') {
      if (takesNextArgument(arg, [...globalOptions, ...(command?.options ?? [])])) index += 1;
      hasTarget ||= arg === '--all';
    } else if (command === undefined) {
      command = commands.find(({ name }) => name === arg);
      if (command?.passesArguments === true && argv[index + 1] !== '--') return argv.toSpliced(index + 1, 0, '--');
      if (command?.takesGuestCommand !== true) return argv;
    } else if (hasTarget) return [...argv.slice(0, index), '--', ...argv.slice(index)];
    else hasTarget = true;
  }
  return argv;
}

/** Refuses the values of `--remote` that only `-R` accepts: a port, a socket, or more parts than a host and a port. */
function forwardsAmong(servers: readonly string[]): readonly Failure[] {
  const isForward = (value: string): boolean =>
    /^(?:\*?:)?\d+$|\/|:.*:/u.test(value.replaceAll(/\[.*?\]/gu, 'host')) &&
    !/^(?:ssh:\/\/|[^:/]+@)/u.test(value) &&
    parseAddress(value) === null;
  return servers.filter(isForward).map((value) => {
    const problem = `--remote names a server, and ${JSON.stringify(value)} is a forward. Use -R instead of --remote`;
    return failure('usage_error', { problem });
  });
}

/** Replaces an alias with its word, directly after the parent command. Later operands are names and stay unchanged. */
function resolveAlias(argv: readonly string[], commands: readonly Command[]): readonly string[] {
  let parentIndex: number | undefined;
  let options = globalOptions;
  for (let index = 0; index < argv.length && argv[index] !== '--'; index += 1) {
    const arg = argv[index] ?? '';
    if (parentIndex !== undefined) {
      const parent = argv[parentIndex];
      const found = aliases.find((each) => each.parent === parent && each.alias === arg);
      if (found !== undefined) return argv.toSpliced(index, 1).toSpliced(parentIndex + 1, 0, found.word);
    }
    if (arg.startsWith('-')) {
      if (takesNextArgument(arg, options)) index += 1;
    } else if (parentIndex !== undefined) return argv;
    else if (arg !== 'help') {
      parentIndex = index;
      options = [...globalOptions, ...commands.flatMap((each) => (topLevelName(each) === arg ? each.options : []))];
    }
  }
  return argv;
}

/** True for `--home`, `-L` and `-NL`, but not for `--home=lab` or `-D1080`, which contain their values. */
function takesNextArgument(arg: string, options: readonly OptionSpec[]): boolean {
  const names = options.flatMap(({ flags }) => (flags.includes('<') ? flags.split(/,? /) : []));
  if (arg.startsWith('--')) return names.includes(arg);
  return arg.split('').findIndex((letter) => names.includes(`-${letter}`)) === arg.length - 1;
}

/** Returns the 1-based position of the first argument that is not UTF-8, or null if none is known to be invalid. */
export function findNonUtf8Argument(
  argv: readonly string[],
  readRaw: () => Buffer = readRawCommandLine,
): number | null {
  if (!argv.some((arg) => arg.includes('\uFFFD'))) return null;
  // Arguments are NUL-terminated, and latin1 preserves every byte.
  const raw = readRaw().toString('latin1').replace(/\0$/, '').split('\0');
  const index = raw.slice(-argv.length).findIndex((arg) => !isUtf8(Buffer.from(arg, 'latin1')));
  return index === -1 ? null : index + 1;
}

/** Registering every command takes longer than parsing, so commands that cannot match are skipped. */
function candidateCommands(argv: readonly string[], commands: readonly Command[]): readonly Command[] {
  const selected = commands.filter((command) => argv.includes(command.name.split(' ')[0] ?? ''));
  const wantsHelp = argv.some((arg) => arg === 'help' || arg === '--help' || arg === '-h');
  return wantsHelp || selected.length === 0 ? commands : selected;
}

function rootParser(commands: readonly Command[], print: (text: string) => void): Parser {
  const root: Parser = new Parser('paddock')
    .description(introduction(commands))
    .version('', '-V, --version', 'Print the version')
    .helpOption(helpOption.flags, helpOption.description)
    .exitOverride()
    .configureOutput({ writeOut: print, writeErr: print })
    .configureHelp({
      helpWidth: 80,
      subcommandTerm: (parser) => parser.name(),
      // The overview replaces commander's flat list of top-level commands.
      visibleCommands: (parser) => (parser === root ? [] : [...parser.commands]),
    })
    .addHelpText('after', () => commandOverview(commands));
  for (const spec of globalOptions)
    root.addOption(createOption(spec).conflicts(spec.flags === '--json' ? ['yaml'] : []));
  return root;
}

function addCommand(root: Parser, command: Command, onSelect: (input: CommandInput) => void): void {
  const parts = command.name.split(' ');
  const name = parts.at(-1) ?? command.name;
  const parser = parentParser(root, parts.slice(0, -1)).command(name).summary(command.summary);
  parser.description(command.details === undefined ? command.summary : `${command.summary}\n\n${command.details}`);
  for (const argument of command.arguments) parser.argument(argumentSyntax(argument), argument.description);
  for (const option of command.options) parser.addOption(createOption(option));
  if (!hasYesOption(command) && command.takesGuestCommand !== true)
    parser.addOption(createOption(ignoredYesOption).hideHelp());
  parser.allowExcessArguments(false);
  if (command.examples.length > 0) {
    parser.addHelpText('after', `\nExamples:\n${command.examples.map((example) => `  ${example}`).join('\n')}`);
  }
  parser.action(() => {
    // A parent such as `hosts` consumes the options that it shares with its subcommand.
    const inherited = parser.parent === root ? {} : parser.parent?.opts();
    onSelect({ arguments: parser.args, options: { ...inherited, ...parser.opts() } });
  });
}

/** Finds or creates the parent of a subcommand such as `image list`. */
function parentParser(root: Parser, parts: readonly string[]): Parser {
  const [group] = parts;
  if (group === undefined) return root;
  return (
    root.commands.find((candidate) => candidate.name() === group) ??
    root.command(group).description(parentSummary(group))
  );
}

/** Rejects empty values, so that an unset variable in a script does not select the default. */
function createOption({ flags, description, repeatable }: OptionSpec): Option {
  const option = new Option(flags, description);
  if (!option.required) return option;
  return option.argParser<string | readonly string[] | undefined>((value, previous) => {
    if (value === '') throw new InvalidArgumentError('It must not be empty.');
    return repeatable === true ? [previous ?? [], value].flat() : value;
  });
}

function readGlobalOptions(root: Parser): GlobalOptions {
  const options = root.opts<{
    json?: true;
    yaml?: true;
    verbose?: true;
    home?: string;
    lab?: string;
    remote?: string;
  }>();
  return {
    format: options.json === true ? 'json' : options.yaml === true ? 'yaml' : 'text',
    verbose: options.verbose === true,
    home: options.home ?? null,
    ...(options.lab !== undefined && { lab: options.lab }),
    ...(options.remote !== undefined && { remote: options.remote }),
  };
}

/** Variadic arguments are skipped here, because their commands validate them. */
function emptyArguments({ command, input }: Selection): readonly Failure[] {
  return command.arguments.flatMap(({ name, variadic, required }, index) => {
    if (variadic || input.arguments[index] !== '') return [];
    const remedy = required ? 'specify a value' : 'omit it or specify a value';
    return [failure('usage_error', { problem: `argument ${name} of ${command.name} is empty; ${remedy}` })];
  });
}

/** Commander throws for help and version requests as well as for errors. */
function interpretExit(error: CommanderError, context: ParseContext): CommandLine {
  if (error.code === 'commander.version') return { kind: 'version' };
  // Commander's `help` command looks only at its first operand.
  const [first, ...topic] = context.root.args;
  const subcommand = first === 'help' ? findCommand(topic, context.commands)?.name.split(' ') : undefined;
  if (subcommand?.length === 2) return parseCommandLine([...subcommand, '--help'], context.commands);
  if (error.exitCode === 0) return { kind: 'help', text: context.printed.trimEnd() };
  // Running without a command succeeds.
  if (error.code === 'commander.help' && context.root.args.length === 0) {
    return { kind: 'help', text: everydayHelp(context.commands) };
  }
  return { kind: 'invalid', failures: [parseFailure(error, context)], commandName: context.root.args[0] ?? null };
}

function parseFailure(error: CommanderError, context: ParseContext): Failure {
  const [first, ...rest] = context.root.args;
  if (error.code === 'commander.unknownCommand')
    return unknownCommand(context.root.args, context.commands, readGlobalOptions(context.root));
  if (error.code === 'commander.help' && first === 'help')
    return unknownCommand(rest, context.commands, { home: null });
  if (error.code === 'commander.help') {
    return failure('usage_error', { problem: 'a command is missing; use --help to list the commands' });
  }
  if (error.code === 'commander.invalidArgument') {
    // Only the empty-value check in createOption raises this error.
    const [, flags = ''] = /option '([^']*)'/.exec(error.message) ?? [];
    return failure('usage_error', {
      problem: `option '${flags}' was given an empty value; omit it or specify a value`,
    });
  }
  const problem = error.message.replace(/^error: /, '').replaceAll(/\s*\n\s*/g, ' ');
  const command = findCommand(context.root.args, context.commands);
  if (error.code === 'commander.unknownOption') {
    const [, flag = ''] = /option '([^']*)'/.exec(error.message) ?? [];
    const hint = optionHint(command?.name ?? '', flag);
    // In `ssh NODE -c COMMAND`, the option is Vagrant's.
    const mayLackSeparator = command?.takesGuestCommand === true && (hint === null || command.name === 'exec');
    const corrected = mayLackSeparator ? withSeparator(context.argv, command, /^--home$/u) : null;
    const words = corrected?.slice(corrected.indexOf('--') + 1) ?? [];
    // The unknown option belongs to the command only if it follows the first operand.
    if (corrected === null || !words.includes(flag) || corrected.indexOf(flag) < corrected.indexOf('--'))
      return failure('usage_error', { problem: hint === null ? problem : `unknown option '${flag}'. ${hint}` });
    const sentences = [
      `unknown option '${flag}'`,
      hint ?? [],
      `If ${words[0] ?? ''} is a command, -- is missing before it`,
    ];
    return failure('usage_error', { problem: sentences.flat().join('. '), alternatives: [corrected] });
  }
  if (command === undefined) return failure('usage_error', { problem });
  const isExcess = error.code === 'commander.excessArguments' && command.arguments.length > 0;
  if (error.code !== 'commander.missingArgument' && !isExcess) return failure('usage_error', { problem });
  // Commander names the last unfilled argument even if the user omitted an earlier one.
  const syntax = command.arguments.map(argumentSyntax).join(command.takesGuestCommand === true ? ' -- ' : ' ');
  return failure('usage_error', { problem: `${problem.replace(/\.$/u, '')}. Usage: ${command.name} ${syntax}` });
}

/** Finds the command that the operands start with, preferring a subcommand to its parent. */
function findCommand(operands: readonly string[], commands: readonly Command[]): Command | undefined {
  const [first, second] = operands;
  return (
    commands.find(({ name }) => name === `${first ?? ''} ${second ?? ''}`) ??
    commands.find(({ name }) => name === first)
  );
}
