// `ssh`, `exec` and `console`, which give the user's terminal to a guest.
import { type Failure, ok, type Result } from '../core/errors/result.ts';
import { notFoundStatus } from '../core/guest/session.ts';
import { readingStateOnce } from '../lab/context.ts';
import { operations, type RequestOf } from '../operations/call.ts';
import { perform } from '../operations/perform.ts';
import type { OptionsOf } from '../operations/specs.ts';
import { type CommandOutcome, type CommandResult, hasTerminal, type Invocation, passedThrough } from './command.ts';

export async function runSsh(request: OptionsOf<'ssh'>, invocation: Invocation): Promise<CommandResult> {
  const values = await readEnvironment('ssh', request, invocation);
  if (!values.ok) return values;
  const session = await operations['resolve ssh']({ ...request, values: values.value }, invocation);
  if (!session.ok) return session;
  if (invocation.global.format === 'text') return attach(session.value, invocation);
  return perform('refuse structured session', { command: 'ssh', node: request.node }, invocation);
}

export async function runExec(request: OptionsOf<'exec'>, caller: Invocation): Promise<CommandResult> {
  const invocation = readingStateOnce(caller);
  if (request.command.length === 0)
    return perform('refuse missing command', { node: request.node, asGuestCommand: caller.asGuestCommand }, invocation);
  const values = await readEnvironment('exec', request, invocation);
  if (!values.ok) return values;
  const resolved = await operations['resolve exec']({ ...request, values: values.value }, invocation);
  if (!resolved.ok) return resolved;
  if ('several' in resolved.value) {
    const { several } = resolved.value;
    const { withNodeOutput } = await import('./node-output.ts');
    return withNodeOutput(invocation, { labelSingleNode: true }, (each) => perform('exec nodes', several, each));
  }
  const { single } = resolved.value;
  if (invocation.global.format === 'text') return attach({ command: 'exec', ...single }, invocation);
  return perform('exec', single, invocation);
}

export async function runConsole(request: OptionsOf<'console'>, invocation: Invocation): Promise<CommandResult> {
  const { node, root } = request;
  if (invocation.global.format !== 'text')
    return perform('refuse structured session', { command: 'console', node }, invocation);
  return passedThrough(await operations.console(root ? rootShellRequest(request, invocation) : { node }, invocation));
}

function rootShellRequest(
  { node, run: text }: OptionsOf<'console'>,
  { environment, env }: Invocation,
): RequestOf<'console'> {
  if (text !== null) return { node, root: { kind: 'script', text } };
  const { stdin, stdout } = environment.streams;
  if (stdin.isTTY !== true) return { node, root: { kind: 'script' } };
  const { rows = 24, columns = 80 } = stdout;
  return { node, root: { kind: 'terminal', rows, columns, type: env['TERM'] ?? '' } };
}

async function attach(session: RequestOf<'session'>, invocation: Invocation): Promise<CommandResult> {
  return passedThrough(await operations.session({ ...session, showsHints: hasTerminal(invocation) }, invocation));
}

/** Undefined without variables. A file may be stdin. Also removes the values of `-e` from this process's line in the process list. */
async function readEnvironment(
  command: 'ssh' | 'exec',
  { dotenv: files, env: assignments }: Pick<OptionsOf<typeof command>, 'dotenv' | 'env'>,
  invocation: Invocation,
): Promise<Result<RequestOf<'exec'>['env']>> {
  if (files.length + assignments.length === 0) return ok(undefined);
  if (assignments.some((each) => each.includes('=')))
    process.title = ['paddock', command, ...invocation.arguments].join(' ');
  const { readVariables } = await import('../lab/variables.ts');
  return readVariables({ files, assignments }, { ...invocation.environment, signal: invocation.signal });
}

/** Reports the likely mistakes in the line of a guest's command that was not found or could not start. */
export async function withCommandAdvice(
  command: 'ssh' | 'exec',
  outcome: CommandOutcome,
  invocation: Invocation,
): Promise<CommandOutcome> {
  const { arguments: words, omitsNode = false, options, signal, environment } = invocation;
  const hasNotRun = outcome.kind === 'failed' || (outcome.kind !== 'stream' && outcome.exit === notFoundStatus);
  if (hasNotRun && !signal.aborted) {
    const advice = await operations['explain command'](
      { command, words, omitsNode, all: options.all === true },
      invocation,
    );
    for (const event of advice.ok ? advice.value : []) (await environment.openEvents()).emit(event);
  }
  if (outcome.kind !== 'failed') return outcome;
  return { ...outcome, failures: outcome.failures.map((each) => withSeparatorAdvice(each, invocation)) };
}

/** A first operand that resembles no node may be a program. A single word after `ssh` is more likely a node. */
function withSeparatorAdvice(each: Failure, { asGuestCommand, arguments: words }: Invocation): Failure {
  if (each.reason !== 'unknown_node' || each.nearest !== null || asGuestCommand === undefined) return each;
  return words.length > 1 || each.name.includes(' ') ? { ...each, asGuestCommand } : each;
}
