// Reads the request of a command from its line, and performs the operation or runs the command's own code.
import { ok, type Result, usageError } from '../core/errors/result.ts';
import { noServer } from '../lab/selection/selection.ts';
import { resolvePath } from '../lab/working-directory.ts';
import type { OperationName } from '../operations/call.ts';
import { type Field, type Fields, type LineFacts, Problem, type Values } from '../operations/define.ts';
import { perform } from '../operations/perform.ts';
import { type CallName, type Family, findProblem, isCallName, type OptionName, specs } from '../operations/specs.ts';
import { failedOutcome } from '../ui/outcomes.ts';
import type { Command, CommandOutcome, CommandResult, HandWritten, Invocation } from './command.ts';

const handWritten: Partial<Record<Family, () => Promise<{ readonly commands: HandWritten }>>> = {
  access: () => import('./commands/access.ts'),
  apply: () => import('./commands/apply.ts'),
  host: () => import('./commands/host.ts'),
  inspect: () => import('./commands/inspect.ts'),
  network: () => import('./commands/network.ts'),
};

export async function runCommand(command: Command, invocation: Invocation): Promise<CommandOutcome> {
  const request = readRequest(command, invocation);
  if (!request.ok) return failedOutcome(request);
  const problem = findProblem(command.name, request.value, lineFacts(invocation));
  const result = problem === null ? await dispatch(command, request.value as never, invocation) : usageError(problem);
  const outcome = 'kind' in result ? result : failedOutcome(result);
  if (command.name !== 'ssh' && command.name !== 'exec') return outcome;
  return (await import('./sessions.ts')).withCommandAdvice(command.name, outcome, invocation);
}

async function dispatch(command: Command, request: never, invocation: Invocation): Promise<CommandResult> {
  const own = (await handWritten[command.family]?.())?.commands[command.name];
  return own?.(request, invocation) ?? perform(callName(command, invocation) as OperationName, request, invocation);
}

/** Some options turn a command into another operation, with other traits. */
export function callName({ name, fields }: Command, { options }: Pick<Invocation, 'options'>): CallName {
  const selected = Object.keys(options).map((key) => fields[key]?.selects ?? '');
  return selected.find(isCallName) ?? name;
}

function readRequest({ name, fields, takesGuestCommand }: Command, invocation: Invocation): Result<Values<Fields>> {
  // The words after `--` are always the command, so the names in a lab cannot change the meaning of a line.
  const omitsNode = takesGuestCommand === true && (invocation.omitsNode === true || invocation.options.all === true);
  const words = omitsNode ? [undefined, ...invocation.arguments] : invocation.arguments;
  const positions = Object.keys(specs[name].arguments ?? {});
  const request: Record<string, unknown> = {};
  for (const [key, field] of Object.entries(fields)) {
    const typed = positions.includes(key)
      ? readArgument(field, words.slice(positions.indexOf(key)))
      : invocation.options[(field.long ?? key) as OptionName];
    const value: unknown = typeof typed === 'string' ? (field.parse?.(typed) ?? typed) : (typed ?? field.initial);
    if (value instanceof Problem) return usageError(value.text);
    const resolved = field.isPath && typeof value === 'string' ? resolvePath(invocation, value) : ok(value);
    if (!resolved.ok) return resolved;
    request[key] = resolved.value;
  }
  return ok(request);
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

function readArgument({ repeats }: Field, rest: readonly (string | undefined)[]): unknown {
  return repeats && rest.length > 0 ? rest : rest[0];
}
