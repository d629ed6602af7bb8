// The types and helpers for defining a CLI command.
import type { OperationContext } from '../api/context.ts';
import type { Environment } from '../api/environment.ts';
import { suggestedManifest } from '../api/operations.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import type { Failed, Failure } from '../core/errors/result.ts';
import type { CallName } from '../core/traits.ts';
import type { NewFiles } from '../ports/host.ts';
import type { InvocationOptions } from '../ui/errors.ts';
import type { FinalOutcome, SuggestionContext } from '../ui/outcomes.ts';

/** A command definition. The parser, the help, shell completion and docs/reference/commands.md are derived from it. */
export interface Command {
  readonly name: CallName;
  /** One line, for `--help`. */
  readonly summary: string;
  /** Additional text for the command's own help page. */
  readonly details?: string;
  /** The heading under which the help lists the command. */
  readonly group?: string;
  readonly arguments: readonly ArgumentSpec[];
  readonly options: readonly OptionSpec[];
  /** Valid command lines, shown in the help. */
  readonly examples: readonly string[];
  /** Shows the live progress view if the terminal supports it. */
  readonly showsProgress?: true;
  /** True if, with these options, a command that accepts a manifest does not read it. */
  readonly ignoresManifest?: (input: Pick<Invocation, 'options'>) => boolean;
  /** The arguments after the node name or `--all` are a guest command and are not parsed as options. */
  readonly takesGuestCommand?: true;
  /** Every argument after the command's name belongs to another program. */
  readonly passesArguments?: true;
  /** Overrides the exit status of every failure. `ssh` and `exec` use 255. */
  readonly failureExit?: number;
  readonly run: (invocation: Invocation) => CommandResult | Promise<CommandResult>;
}

export interface ArgumentSpec {
  readonly name: string;
  readonly required: boolean;
  readonly variadic: boolean;
  readonly description: string;
  /** The values that shell completion offers. */
  readonly choices?: readonly string[];
}

export interface OptionSpec {
  /** In commander's form: `-f, --file <path>`. */
  readonly flags: string;
  readonly description: string;
  /** The option may be given several times, and its value is a list. */
  readonly repeatable?: true;
}

/** A parsed command line and its environment. Ports are built on demand. */
export interface Invocation extends OperationContext {
  readonly arguments: readonly string[];
  /** Camel-cased option values; absent options are absent. */
  readonly options: { readonly [name: string]: string | boolean | readonly string[] | undefined };
  /** Set if `--` precedes the first argument of a command that takes a guest command. */
  readonly omitsNode?: true;
  /** The line with `--` before the first argument, in case that argument is a program and not a node. */
  readonly asGuestCommand?: NextCommand;
  readonly global: GlobalOptions;
  /** The options that suggested commands must repeat. */
  readonly commandOptions: InvocationOptions;
  /** The user has accepted an offer to run this command before another, so it need not name a next step. */
  readonly isRemedy?: true;
  /** Whether stdout may use color. */
  readonly color: boolean;
  /** For commands that open several labs. */
  readonly environment: Environment;
  readonly newFiles: () => NewFiles;
}

export interface GlobalOptions {
  readonly format: OutputFormat;
  readonly verbose: boolean;
  readonly home: string | null;
  readonly lab?: string;
  readonly remote?: string;
}

export type OutputFormat = 'text' | 'json' | 'yaml';

/** A command may return a failed `Result` directly if it has nothing else to report. */
export type CommandResult = CommandOutcome | Failed;

export type CommandOutcome =
  | FinalOutcome
  | StreamOutcome
  /** The command used the terminal directly, so there is nothing to print. */
  | { readonly kind: 'passed_through'; readonly exit: number };

export interface StreamOutcome {
  readonly kind: 'stream';
  readonly chunks: AsyncIterable<OutputChunk>;
  /** The outcome that follows the last chunk. */
  readonly end: () => Promise<CommandOutcome>;
  /** Ends the source. With it, the command succeeds as soon as stdout is closed. Without it, the source is drained. */
  readonly stop?: () => void;
}

export interface OutputChunk {
  readonly to: 'stdout' | 'stderr';
  readonly text: string;
}

export async function runCommand(command: Command, invocation: Invocation): Promise<CommandOutcome> {
  const result = await command.run(invocation);
  return 'kind' in result
    ? result
    : { kind: 'failed', failures: result.failures.map((each) => withSeparatorAdvice(each, invocation)), report: null };
}

/** A first operand that resembles no node may be a program. A single word after `ssh` is more likely a node. */
function withSeparatorAdvice(each: Failure, { asGuestCommand, arguments: words }: Invocation): Failure {
  if (each.reason !== 'unknown_node' || each.nearest !== null || asGuestCommand === undefined) return each;
  return words.length > 1 || each.name.includes(' ') ? { ...each, asGuestCommand } : each;
}

export function suggestionContext(invocation: Invocation): SuggestionContext {
  return { commandOptions: invocation.commandOptions, findManifest: () => suggestedManifest(invocation) };
}

/** True if the user can see a prompt and answer it. */
export function hasTerminal({ global, environment: { streams } }: Invocation): boolean {
  return global.format === 'text' && streams.stdin.isTTY === true && streams.stderr.isTTY === true;
}
