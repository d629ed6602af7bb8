// Renders failures, and the commands suggested to resolve them, as text and JSON.
import { oneLine, shellQuote } from '../core/base/text.ts';
import { manifestPosition, takesManifest } from '../core/commands/lines.ts';
import { type DescribedFailure, describeFailure } from '../core/errors/catalog.ts';
import type { FailureClass, NextCommand } from '../core/errors/classes.ts';
import { orderSuggestions } from '../core/errors/hints.ts';
import { failureTexts } from '../core/errors/reasons.ts';
import { affectedNodes, type Failure } from '../core/errors/result.ts';
import type { FailedCommand } from '../core/state/step-status.ts';
import type { Terminal } from './format.ts';

/** One failure in JSON output. */
interface FailureJson {
  readonly error: FailureClass;
  readonly reason: string;
  readonly message: string;
  readonly nodes: readonly string[];
  /** Suggested command lines. */
  readonly next: readonly string[];
  /** The changes left behind: none (`nothing`), all recorded in the state (`known`), or `unknown`. */
  readonly left: DescribedFailure['left'];
  readonly operationId: string | null;
  readonly command: FailedCommand | null;
  /** Lines of the console of a guest that did not boot. */
  readonly console?: readonly string[];
}

/** A failed command in JSON output. The top-level fields describe the first of its most severe failures. */
export interface CommandFailureJson extends FailureJson {
  readonly failures: readonly FailureJson[];
}

/** Options of the current invocation that suggested commands must repeat, and the width for tables. */
export interface InvocationOptions extends Terminal {
  /** Value of `-f`, `-` for stdin, or null. */
  readonly file: string | null;
  /** Value of `--image` or PADDOCK_IMAGE. */
  readonly image?: string | undefined;
  /** Value of `--home` or PADDOCK_HOME, or null. */
  readonly home: string | null;
  /** Value of `--lab`, if the working directory might select another lab. */
  readonly lab?: string | null;
  /** Value of `--remote`, if the lab does not remember it. */
  readonly remote?: string | null;
}

/** Builds the JSON output of a failed command. `failures` must not be empty. */
export function commandFailureJson(failures: readonly Failure[], options: InvocationOptions): CommandFailureJson {
  const described = failures.map((failure) => failureJson(failure, options));
  const error = mostSevereClass(described.map((each) => each.error));
  const first = described.find((each) => each.error === error);
  if (first === undefined) throw new Error('a failed command has at least one failure');
  const next = orderSuggestions(failures.flatMap((failure) => describeFailure(failure).next));
  return {
    ...first,
    nodes: [...new Set(described.flatMap(({ nodes }) => nodes))],
    next: formatSuggestions(next, options),
    failures: described,
  };
}

export function failureJson(failure: Failure, options: InvocationOptions): FailureJson {
  const described = describeFailure(failure, (command) => formatCommand(command, options));
  return {
    error: described.class,
    reason: described.reason,
    message: described.message,
    nodes: affectedNodes(failure),
    next: formatSuggestions(described.next, options),
    left: described.left,
    operationId: 'operationId' in failure ? failure.operationId : null,
    command: 'command' in failure && typeof failure.command === 'object' ? failure.command : null,
    ...('console' in failure && { console: failure.console }),
  };
}

/** Most severe first. Cancellation leads because it often causes the other failures. */
const bySeverity: readonly FailureClass[] = [
  'cancelled',
  'integrity',
  'runtime',
  'partial',
  'resource',
  'capability',
  'conflict',
  'usage',
];

/** Returns the class that determines the exit code when a command has several failures. */
export function mostSevereClass(classes: readonly FailureClass[]): FailureClass {
  return bySeverity.find((candidate) => classes.includes(candidate)) ?? 'runtime';
}

/** Limits text output only. JSON output has all of the captured stderr. */
const maxStderrLines = 8;

/** Renders each error with the tail of the failed program's stderr or the guest's console, followed by the suggested commands. */
export function failureLines(
  failures: readonly FailureJson[],
  ...ways: readonly (readonly string[])[]
): readonly string[] {
  const errors = failures.flatMap(({ message, command, console = [] }) => [
    `error: ${oneLine(message)}`,
    ...stderrLines(command?.stderr ?? '').slice(-maxStderrLines),
    ...console.map((line) => `  | ${oneLine(line)}`),
  ]);
  const advice = ways.flatMap((commands, index) => {
    const [first, later] = index === 0 ? ['next', 'next'] : ['  or', 'then'];
    return commands.map((command, position) => `${position === 0 ? first : later}: ${oneLine(command)}`);
  });
  return [...errors, ...advice];
}

/** Splits the suggested lines into alternatives, each of which is a sequence. An alternative that erases data is last. */
export function splitAlternatives(
  next: readonly string[],
  failures: readonly Failure[],
  options: InvocationOptions,
): readonly (readonly string[])[] {
  const overrides: NextCommand[] = [];
  const fallbacks: NextCommand[] = [];
  let erases = false;
  for (const failure of failures) {
    const commands = describeFailure(failure).next;
    erases ||= commands.some(([verb]) => verb === 'recreate' || verb === 'destroy');
    if ('overrides' in failure) overrides.push(...failure.overrides.map((override) => override.next));
    if ('start' in failure) fallbacks.push(failure.start);
    fallbacks.push(...commands.slice(failureTexts[failure.reason].alternativesFrom ?? commands.length));
  }
  const others = formatSuggestions([...overrides, ...fallbacks], options).filter((line) => next.includes(line));
  const ways = others.map((line) => [line]);
  const main = next.filter((line) => !others.includes(line));
  if (main.length === 0) return ways;
  return erases || overrides.length > 0 ? [...ways, main] : [main, ...ways];
}

/** Splits a program's stderr into indented lines. */
export function stderrLines(stderr: string): readonly string[] {
  const text = stderr.trimEnd();
  return text === '' ? [] : text.split('\n').map((line) => `  ${line}`);
}

export function formatSuggestions(commands: readonly NextCommand[], options: InvocationOptions): readonly string[] {
  return [...new Set(commands.map((command) => formatCommand(command, options)))];
}

/** Formats a suggested command for pasting into a shell, with the current `--home`, `--lab`, `-f` and `--image`. */
export function formatCommand(next: NextCommand, options: InvocationOptions): string {
  return shellQuote(['paddock', ...commandArguments(next, options)]);
}

/** The words of `formatCommand` after the program's name. */
export function commandArguments(next: NextCommand, options: InvocationOptions): readonly string[] {
  const nameLength = manifestPosition(next) ?? 1;
  const own = next.includes('--') ? next.slice(0, next.indexOf('--')) : next;
  // A command that names its own lab needs no other.
  const program = own.includes('--lab') || own.includes('--home') ? [] : labArguments(options);
  const { remote = null } = options;
  if (remote !== null && !own.includes('--remote')) program.push('--remote', remote);
  const argv = [...program, ...next.slice(0, nameLength)];
  // Stdin cannot be read twice, so show a placeholder.
  if (options.file !== null && takesManifest(next) && !own.includes('-f'))
    argv.push('-f', options.file === '-' ? 'FILE' : options.file);
  if (options.image !== undefined && takesManifest(next) && !own.includes('--image'))
    argv.push('--image', options.image);
  return [...argv, ...next.slice(nameLength)];
}

function labArguments({ home, lab = null }: Pick<InvocationOptions, 'home' | 'lab'>): string[] {
  if (home !== null) return ['--home', home];
  return lab === null ? [] : ['--lab', lab];
}
