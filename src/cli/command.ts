// The types of a CLI command, its invocation and its outcome.
import type { NextCommand } from '../core/errors/classes.ts';
import type { Failed, Result } from '../core/errors/result.ts';
import type { Caller } from '../operations/render.ts';
import type { CallName, ListedSpec, OptionName, OptionsOf } from '../operations/specs.ts';
import type { FinalOutcome } from '../ui/outcomes.ts';

/** A spec as the parser, the help, shell completion and docs/reference/commands.md need it. */
export interface Command extends Omit<ListedSpec, 'arguments' | 'options' | 'details'> {
  readonly summary: string;
  readonly details: string | undefined;
  readonly arguments: readonly ArgumentSpec[];
  readonly options: readonly OptionSpec[];
  readonly examples: readonly string[];
}

/** The commands that do more than call their operation and show its view. */
export type HandWritten = {
  readonly [Name in CallName]?: (
    request: OptionsOf<Name>,
    invocation: Invocation,
  ) => CommandResult | Promise<CommandResult>;
};

export interface ArgumentSpec {
  readonly name: string;
  readonly required: boolean;
  readonly variadic: boolean;
  readonly description: string;
  /** The values that shell completion offers. */
  readonly choices?: readonly string[] | undefined;
}

export interface OptionSpec {
  /** In commander's form: `-f, --file <path>`. */
  readonly flags: string;
  readonly description: string;
  /** The option may be given several times, and its value is a list. */
  readonly repeatable?: true | undefined;
}

/** A parsed command line and its environment. Ports are built on demand. */
export interface Invocation extends Caller {
  readonly arguments: readonly string[];
  /** As they were typed. `readRequest` gives them their types. */
  readonly options: { readonly [Name in OptionName]?: string | boolean | readonly string[] | undefined };
  /** Set if `--` precedes the first argument of a command that takes a guest command. */
  readonly omitsNode?: true;
  /** The line with `--` before the first argument, in case that argument is a program and not a node. */
  readonly asGuestCommand?: NextCommand;
  readonly global: GlobalOptions;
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

export function passedThrough(exit: Result<number>): CommandResult {
  return exit.ok ? { kind: 'passed_through', exit: exit.value } : exit;
}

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

/** True if the user can see a prompt and answer it. */
export function hasTerminal({ global, environment: { streams } }: Invocation): boolean {
  return global.format === 'text' && streams.stdin.isTTY === true && streams.stderr.isTTY === true;
}
