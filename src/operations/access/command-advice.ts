// Explains common mistakes in the operands of `ssh` and `exec`.
import type { NextCommand } from '../../core/errors/classes.ts';
import { fail, failure, type Result, usageError } from '../../core/errors/result.ts';
import type { Event } from '../../core/events.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { labRegistry } from '../../lab/compose.ts';
import type { CallContext } from '../other-operations.ts';

export interface MissingCommand {
  readonly node: string | null;
  /** The line with `--` before the node. */
  readonly asGuestCommand: NextCommand | undefined;
}

export interface FailedCommand {
  readonly command: 'ssh' | 'exec';
  /** The node, if there is one, and the guest's command. */
  readonly words: readonly string[];
  /** `--` precedes the first word. */
  readonly omitsNode: boolean;
  readonly all: boolean;
}

/** The error for `exec` without a command. Its only operand is the command if the lab has no such node or group. */
export async function refuseMissingCommand(
  { node, asGuestCommand }: MissingCommand,
  context: CallContext,
): Promise<Result<null>> {
  if (node !== null && asGuestCommand !== undefined) {
    const names = await targetNames(context);
    if (names.length > 0 && !names.includes(node)) {
      const problem = `${node} is not a node or group. If it is a command, -- is missing before it`;
      return fail(failure('usage_error', { problem, alternatives: [asGuestCommand] }));
    }
  }
  return usageError('missing required argument. Usage: exec [node] -- <command...>, or exec --all -- <command...>');
}

/** Explains a command that was not found or could not start, if its first word is an assignment or names a node. */
export async function explainCommand(
  { command, words: [first, second = ''], omitsNode, all }: FailedCommand,
  context: CallContext,
): Promise<readonly Event[]> {
  if (first === undefined) return [];
  const events: Event[] = [];
  const name = assignedName(first) ?? (omitsNode ? undefined : assignedName(second));
  if (name !== undefined && command === 'exec')
    events.push({ kind: 'note', text: `note: exec starts no shell. To set ${name}, put -e ${name}=VALUE before --` });
  if (omitsNode && !all && (await isTarget(first, context)))
    events.push({ kind: 'warning', node: null, warning: warning('node_after_separator', { command, word: first }) });
  return events;
}

function assignedName(word: string): string | undefined {
  return /^([A-Za-z_]\w*)=/u.exec(word)?.[1];
}

/** True for a node, a group, and `NODE.LAB` with a known lab. */
async function isTarget(word: string, context: CallContext): Promise<boolean> {
  const [, lab] = /^[\w-]+\.([\w-]+)$/u.exec(word) ?? [];
  if (lab === undefined) return (await targetNames(context)).includes(word);
  const labs = await labRegistry.read(context.env);
  return labs.ok && labs.value.some(({ name }) => name === lab);
}

/** The names of the lab's groups and nodes. Empty if they cannot be read. */
async function targetNames(context: CallContext): Promise<readonly string[]> {
  const groups = await context.operations.groups({}, context);
  return groups.ok ? groups.value.flatMap(({ name, nodes }) => [name, ...nodes]) : [];
}
