// Reads the request of a command from its line, and performs the operation or runs the command's own code.
import { type Failure, ok, type Result, usageError } from '../core/errors/result.ts';
import { noServer } from '../lab/selection/selection.ts';
import { resolvePath } from '../lab/working-directory.ts';
import type { OperationName } from '../operations/call.ts';
import { type Field, type LineFacts, Problem } from '../operations/define.ts';
import { perform } from '../operations/perform.ts';
import { type CallName, type Family, findProblem, isCallName, type OptionName, specs } from '../operations/specs.ts';
import { failedOutcome } from '../ui/outcomes.ts';
import type { Command, CommandOutcome, HandWritten, Invocation } from './command.ts';

const handWritten: Partial<Record<Family, () => Promise<{ readonly commands: HandWritten }>>> = {
  access: () => import('./commands/access.ts'),
  apply: () => import('./commands/apply.ts'),
  host: () => import('./commands/host.ts'),
  inspect: () => import('./commands/inspect.ts'),
  network: () => import('./commands/network.ts'),
  snapshot: () => import('./commands/snapshot.ts'),
};

export async function runCommand(command: Command, invocation: Invocation): Promise<CommandOutcome> {
  const request = readRequest(command, invocation);
  if (!request.ok) return failedOutcome(request);
  const own = (await handWritten[command.family]?.())?.commands[command.name];
  const values = request.value as never;
  const result = await (own?.(values, invocation) ??
    perform(callName(command, invocation) as OperationName, values, invocation));
  return 'kind' in result
    ? result
    : failedOutcome({ failures: result.failures.map((each) => withSeparatorAdvice(each, invocation)) });
}

/** Some options turn a command into another operation, with other traits. */
export function callName({ name, fields }: Command, { options }: Pick<Invocation, 'options'>): CallName {
  const selected = Object.keys(options).map((key) => fields[key]?.selects ?? '');
  return selected.find(isCallName) ?? name;
}

function readRequest({ name, fields }: Command, invocation: Invocation): Result<object> {
  const positions = Object.keys(specs[name].arguments ?? {});
  const request: Record<string, unknown> = {};
  for (const [key, field] of Object.entries(fields)) {
    const typed = positions.includes(key)
      ? readArgument(field, invocation.arguments.slice(positions.indexOf(key)))
      : invocation.options[(field.long ?? key) as OptionName];
    const value: unknown = typeof typed === 'string' ? (field.parse?.(typed) ?? typed) : (typed ?? field.initial);
    if (value instanceof Problem) return usageError(value.text);
    const resolved = field.isPath && typeof value === 'string' ? resolvePath(invocation, value) : ok(value);
    if (!resolved.ok) return resolved;
    request[key] = resolved.value;
  }
  const problem = findProblem(name, request, lineFacts(invocation));
  return problem === null ? ok(request) : usageError(problem);
}

function lineFacts({ global: { format, lab, home, remote = noServer }, environment }: Invocation): LineFacts {
  const given = { '--lab': lab !== undefined, '--home': home !== null, '--remote': remote !== noServer };
  const [labOption] = Object.entries(given).find(([, isGiven]) => isGiven) ?? [];
  return {
    format: format === 'text' ? undefined : format,
    labOption,
    printsToTerminal: environment.streams.stdout.isTTY,
  };
}

function readArgument({ repeats }: Field, rest: readonly string[]): string | readonly string[] | undefined {
  return repeats && rest.length > 0 ? rest : rest[0];
}

/** A first operand that resembles no node may be a program. A single word after `ssh` is more likely a node. */
function withSeparatorAdvice(each: Failure, { asGuestCommand, arguments: words }: Invocation): Failure {
  if (each.reason !== 'unknown_node' || each.nearest !== null || asGuestCommand === undefined) return each;
  return words.length > 1 || each.name.includes(' ') ? { ...each, asGuestCommand } : each;
}
