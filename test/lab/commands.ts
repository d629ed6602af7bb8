// The benchmark also uses this module, so it must not import Vitest.
import type { Finished, RunningCommand } from './run-command.ts';

/** The arguments of the CLI. A string is split at its spaces. */
type CommandLine = string | readonly string[];

export interface CommandOptions {
  readonly stdin?: string;
  /** Lets the test write to the standard input of a command that it has started. */
  readonly keepsStdinOpen?: boolean;
  readonly timeoutMs?: number;
  /** Overrides the working directory. */
  readonly cwd?: string;
  /** Environment overrides. An undefined value unsets the variable. */
  readonly env?: { readonly [name: string]: string | undefined };
  /** A command prefix, such as `strace -f -o FILE`. */
  readonly under?: readonly string[];
  /** Overrides the CLI script of the lab. */
  readonly script?: string;
  /** Stays root despite `ordinaryUser`. */
  readonly asRoot?: boolean;
  /** The exit status that `check`, `output`, `json` and `guest` require. Defaults to 0. */
  readonly exit?: number;
  /** Trims the result of `output` and `guest`. */
  readonly trim?: boolean;
  /** Runs a guest script as root. */
  readonly sudo?: boolean;
  /** Runs a guest script with `sh -e`. */
  readonly errexit?: boolean;
}

/** Runs guest scripts as root with `sh -e`, and trims all output. */
export const rootShell: CommandOptions = { sudo: true, errexit: true, trim: true };

export type Commands = ReturnType<typeof commandsOf>;

/**
 * The ways to run the CLI. `run`, `runJson` and `runGuest` accept any exit status; `check`, `output`, `json` and `guest`
 * throw on an unexpected status. `diagnose` adds text to the error of a timeout, and `afterSuccess` can fail a command
 * that exited with 0.
 */
export function commandsOf(
  spawn: (args: readonly string[], options: CommandOptions) => RunningCommand,
  defaults: CommandOptions = {},
  diagnose = () => '',
  afterSuccess?: (args: readonly string[], options: CommandOptions) => Promise<void>,
) {
  const start = (line: CommandLine, options?: CommandOptions) => spawn(argsOf(line), mergeOptions(defaults, options));
  const run = async (line: CommandLine, options?: CommandOptions) => {
    const result = await start(line, options).finished.catch((error: unknown) => {
      throw new Error(`${String(error)}\n${diagnose()}`, { cause: error });
    });
    if (result.exit === 0) await afterSuccess?.(argsOf(line), mergeOptions(defaults, options));
    return result;
  };
  const check = async (line: CommandLine, options?: CommandOptions) =>
    checkExit(line, await run(line, options), options?.exit ?? defaults.exit);
  const output = async (line: CommandLine, options?: CommandOptions) => {
    const { stdout } = await check(line, options);
    return (options?.trim ?? defaults.trim) ? stdout.trim() : stdout;
  };
  const execArgs = (node: string, script: string, options?: CommandOptions) => {
    const { sudo, errexit } = mergeOptions(defaults, options);
    return ['exec', node, '--', ...(sudo ? ['sudo'] : []), 'sh', errexit ? '-ec' : '-c', script];
  };
  return {
    start,
    run,
    check,
    output,
    json: async (line: CommandLine, options?: CommandOptions) =>
      JSON.parse(await output(['--json', ...argsOf(line)], options)),
    guest: (node: string, script: string, options?: CommandOptions) => output(execArgs(node, script, options), options),
    runJson: async (line: CommandLine, options?: CommandOptions) => {
      const result = await run(['--json', ...argsOf(line)], options);
      return { ...result, json: JSON.parse(result.stdout) };
    },
    runGuest: (node: string, script: string, options?: CommandOptions) => run(execArgs(node, script, options), options),
  };
}

export function mergeOptions(defaults: CommandOptions, options: CommandOptions = {}): CommandOptions {
  return { ...defaults, ...options, env: { ...defaults.env, ...options.env } };
}

/** Returns the result, or throws with the command's output. */
export function checkExit(line: CommandLine, result: Finished, expected = 0): Finished {
  const { exit, signal, stdout, stderr } = result;
  if (exit === expected) return result;
  throw new Error(`${argsOf(line).join(' ')} ended with ${exit ?? signal} instead of ${expected}:\n${stdout}${stderr}`);
}

function argsOf(line: CommandLine): readonly string[] {
  return typeof line === 'string' ? line.split(' ') : line;
}
