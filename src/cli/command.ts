// The types and helpers for defining a CLI command.
import type { Environment, LabPorts, ReadOnlyPorts } from '../api/environment.ts';
import type { NodeName } from '../core/base/primitives.ts';
import { fail, type Failed, failure, type Failure, type Result } from '../core/errors/result.ts';
import type { SshConfigPorts } from '../engine/commands/access.ts';
import type { NewFiles } from '../ports/host.ts';
import type { InvocationOptions } from '../ui/errors.ts';
import type { ColorMode } from '../ui/format.ts';

/** A command definition. The parser, the help, shell completion and docs/commands.md are derived from it. */
export interface Command {
  readonly name: string;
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
  /** The command may change the nodes or their addresses, so the SSH configuration is refreshed afterwards. */
  readonly changesLab?: true;
  /** The arguments after the node name or `--all` are a guest command and are not parsed as options. */
  readonly takesGuestCommand?: true;
  /** Overrides the exit status of every failure. `ssh` and `exec` use 255. */
  readonly failureExit?: number;
  readonly run: (invocation: Invocation) => CommandResult | Promise<CommandResult>;
}

export interface ArgumentSpec {
  readonly name: string;
  readonly required: boolean;
  readonly variadic: boolean;
  readonly description: string;
  /**
   * Lets the argument name a group of the lab. With `nodes`, a variadic argument receives the members, and any other
   * argument sets `Invocation.group`. The other kinds need a group of one node, which replaces the name. `node in path`
   * is NODE:PATH, and a `disk owner` may be a destroyed node with a retained disk.
   */
  readonly selects?: 'nodes' | 'node' | 'node in path' | 'disk owner';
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
export interface Invocation {
  readonly arguments: readonly string[];
  /** Set if a single argument that `selects` nodes names a group. */
  readonly group?: SelectedGroup;
  /** Camel-cased option values; absent options are absent. */
  readonly options: { readonly [name: string]: string | boolean | readonly string[] | undefined };
  readonly global: GlobalOptions;
  readonly env: { readonly [name: string]: string | undefined };
  /** Null when the working directory has been deleted. */
  readonly cwd: string | null;
  readonly signal: AbortSignal;
  /** The options that suggested commands must repeat. */
  readonly commandOptions: InvocationOptions;
  /** Set if the lab belongs to another project. `remedy` is the command line that creates a separate lab. */
  readonly otherProject?: { readonly owner: string; readonly remedy: string };
  /** Whether stdout may use color. */
  readonly color: ColorMode;
  /** For commands that open several labs. */
  readonly environment: Environment;
  readonly newFiles: () => NewFiles;
  readonly readOnlyPorts: () => Result<ReadOnlyPorts>;
  readonly sshConfigPorts: () => Result<SshConfigPorts>;
  readonly ports: () => Promise<Result<LabPorts>>;
}

export interface SelectedGroup {
  readonly name: string;
  /** Never empty. */
  readonly nodes: readonly NodeName[];
}

export interface GlobalOptions {
  readonly format: OutputFormat;
  readonly verbose: boolean;
  readonly home: string | null;
  readonly lab?: string;
}

export type OutputFormat = 'text' | 'json' | 'yaml';

export interface Output {
  /** Printed for `--json` and `--yaml`. */
  readonly document: unknown;
  /** The human-readable form, without a trailing newline. */
  readonly text: string;
  /** The text is the contents of a file or a log, and is never wrapped. */
  readonly verbatim?: true;
}

/** A command may return a failed `Result` directly if it has nothing else to report. */
export type CommandResult = CommandOutcome | Failed;

export type CommandOutcome =
  | ({ readonly kind: 'result'; readonly exit: number } & Output)
  /** `report` describes the work that was done. It is null if the operation never started. */
  | {
      readonly kind: 'failed';
      readonly failures: readonly Failure[];
      readonly report: FailedReport | null;
      /** The exit status of another program, which overrides the status of the error class. */
      readonly exit?: number;
      /** A command line to suggest before those of the failures. */
      readonly firstSuggestion?: string;
    }
  /** With `end`, the source is always drained. Without it, the command succeeds as soon as stdout is closed. */
  | {
      readonly kind: 'stream';
      readonly chunks: AsyncIterable<OutputChunk>;
      readonly end?: () => Promise<CommandOutcome>;
    }
  /** The command used the terminal directly, so there is nothing to print. */
  | { readonly kind: 'passed_through'; readonly exit: number };

export interface OutputChunk {
  readonly to: 'stdout' | 'stderr';
  readonly text: string;
}

export interface FailedReport extends Output {
  readonly status: 'error' | 'partial' | 'cancelled';
  /** The command line that resumes the unfinished work. */
  readonly retry?: string | null;
  /** The node on which each of the outcome's failures occurred, in the same order. */
  readonly failureNodes?: readonly (string | null)[];
}

/** Wraps a handler that needs every port. */
export function withPorts(run: (ports: LabPorts, invocation: Invocation) => Promise<CommandResult>): Command['run'] {
  return async (invocation) => {
    const ports = await invocation.ports();
    return ports.ok ? run(ports.value, invocation) : ports;
  };
}

export function success(output: Output): CommandOutcome {
  return { kind: 'result', exit: 0, ...output };
}

export function usageError(problem: string): Failed {
  return fail(failure('usage_error', { problem }));
}
