// Reads the node, the command and the variables from the arguments of `ssh` and `exec`, and explains common mistakes.
import { fail, type Failed, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import { notFoundStatus } from '../core/guest/session.ts';
import { warning } from '../core/warnings/catalog.ts';
import { labRegistry } from '../lab/compose.ts';
import type { OperationContext } from '../lab/context.ts';
import { operations, type RequestOf } from '../operations/call.ts';
import type { OptionsOf } from '../operations/specs.ts';
import type { CommandResult, Invocation } from './command.ts';

/** Undefined without variables. Also removes the values of `-e` from this process's line in the process list. */
export async function readEnvironment(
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

/** The words after `--` are always the command, so the names in a lab cannot change the meaning of a line. */
export function splitNode({ arguments: words, omitsNode }: Invocation): Pick<RequestOf<'exec'>, 'node' | 'argv'> {
  const [node = null, ...argv] = words;
  return omitsNode === true ? { node: null, argv: words } : { node, argv };
}

/** Explains a command that was not found or could not start, if its first word is an assignment or names a node. */
export async function withNodeHint(
  command: 'ssh' | 'exec',
  invocation: Invocation,
  result: CommandResult,
): Promise<CommandResult> {
  const [word] = invocation.arguments;
  const hasNotRun = 'failures' in result || ('exit' in result && result.exit === notFoundStatus);
  if (!hasNotRun || word === undefined || invocation.signal.aborted) return result;
  const [, name] =
    /^([A-Za-z_]\w*)=/u.exec(word) ?? /^([A-Za-z_]\w*)=/u.exec(splitNode(invocation).argv[0] ?? '') ?? [];
  if (name !== undefined && command === 'exec') {
    const text = `note: exec starts no shell. To set ${name}, put -e ${name}=VALUE before --`;
    (await invocation.environment.openEvents()).emit({ kind: 'note', text });
  }
  if (invocation.omitsNode !== true || invocation.options.all === true) return result;
  const [, lab] = /^[\w-]+\.([\w-]+)$/u.exec(word) ?? [];
  const isTarget = lab === undefined ? (await targetNames(invocation)).includes(word) : await isLab(lab, invocation);
  if (isTarget) {
    const events = await invocation.environment.openEvents();
    events.emit({ kind: 'warning', node: null, warning: warning('node_after_separator', { command, word }) });
  }
  return result;
}

/** The error for `exec` without a command. Its only operand is the command if the lab has no such node or group. */
export async function missingCommand(
  { arguments: [word], asGuestCommand }: Invocation,
  context: OperationContext,
): Promise<Failed> {
  if (word !== undefined && asGuestCommand !== undefined) {
    const names = await targetNames(context);
    if (names.length > 0 && !names.includes(word)) {
      const problem = `${word} is not a node or group. If it is a command, -- is missing before it`;
      return fail(failure('usage_error', { problem, alternatives: [asGuestCommand] }));
    }
  }
  return usageError('missing required argument. Usage: exec [node] -- <command...>, or exec --all -- <command...>');
}

/** The names of the lab's groups and nodes. Empty if they cannot be read. */
async function targetNames(context: OperationContext): Promise<readonly string[]> {
  const groups = await operations.groups({}, context);
  return groups.ok ? groups.value.flatMap(({ name, nodes }) => [name, ...nodes]) : [];
}

async function isLab(name: string, { env }: Invocation): Promise<boolean> {
  const labs = await labRegistry.read(env);
  return labs.ok && labs.value.some((lab) => lab.name === name);
}
