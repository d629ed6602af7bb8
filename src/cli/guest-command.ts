// Separates the node from the command in the arguments of `ssh` and `exec`.
import type { OperationContext } from '../api/context.ts';
import { operations, type RequestOf } from '../api/operations.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import { fail, type Failed, failure, ok, type Result } from '../core/errors/result.ts';
import { shellCommand } from '../core/guest/session.ts';
import type { Invocation } from './command.ts';
import { flag, listOption, textOption } from './options.ts';

type GuestCommand = Pick<RequestOf<'exec'>, 'node' | 'argv'>;

/** A first word after `--` that names a node or a group. */
interface Target {
  readonly command: 'ssh' | 'exec';
  readonly word: string;
  /** The words that follow it. */
  readonly argv: readonly string[];
  /** Null for a node. */
  readonly members: readonly string[] | null;
}

/** After `--`, the first word selects the nodes only if the lab has a node or a group of that name. */
export async function splitNode(
  command: Target['command'],
  invocation: Invocation,
  context: OperationContext,
): Promise<Result<GuestCommand>> {
  const [word = null, ...argv] = invocation.arguments;
  const onTarget = ok({ node: word, argv });
  if (word === null || invocation.mayOmitNode !== true) return onTarget;
  // Without a lab, nothing is known about the word.
  const selected = context.readOnlyPorts();
  if (!selected.ok) return selected;
  const nodes = await operations['node names']({}, context);
  if (!nodes.ok && command === 'exec' && argv.length === 0) return nodes;
  let members: Target['members'] = null;
  if (!nodes.ok || !nodes.value.includes(word)) {
    const listed = await operations.groups({}, context);
    const groups = listed.ok ? listed.value : [];
    members = groups.find(({ name }) => name === word)?.nodes ?? null;
    if (members === null && nodes.ok) return ok({ node: null, argv: invocation.arguments });
    // A lab whose state is damaged can still have running nodes. Its groups come from the last valid state.
    if (members === null && !groups.some((group) => group.nodes.includes(word))) return onTarget;
  }
  if (flag(invocation, 'forwardOnly')) return onTarget;
  const clear = await requireNoProgram({ command, word, argv, members }, invocation, context);
  return clear.ok ? onTarget : clear;
}

/** The error for `exec` without a command. Its only operand is the command if the lab has no such node or group. */
export async function missingCommand(
  { arguments: [word], asGuestCommand }: Invocation,
  context: OperationContext,
): Promise<Failed> {
  if (word !== undefined && asGuestCommand !== undefined) {
    const groups = await operations.groups({}, context);
    const names = groups.ok ? groups.value.flatMap(({ name, nodes }) => [name, ...nodes]) : [];
    if (names.length > 0 && !names.includes(word)) {
      const problem = `${word} is not a node or group. If it is a command, -- is missing before it`;
      return fail(failure('usage_error', { problem, alternatives: [asGuestCommand] }));
    }
  }
  const problem = 'missing required argument. Usage: exec [node] -- <command...>, or exec --all -- <command...>';
  return fail(failure('usage_error', { problem }));
}

/** In a work directory, taking `docker` for a group would turn `docker rm web` into `rm web` on the host's files. */
async function requireNoProgram(
  target: Target,
  invocation: Invocation,
  context: OperationContext,
): Promise<Result<void>> {
  const { command, word, members } = target;
  const found = await operations['find program']({ name: word, command }, context);
  if (!found.ok) return found;
  if (found.value === null) return ok(undefined);
  const { node, failures } = found.value;
  // Either reading needs the node that did not answer.
  const needsNode = (members ?? [word]).includes(node);
  if (failures.length > 0 && (needsNode || context.signal.aborted)) return fail(...failures);
  const program = failures.length === 0 ? `a program on ${node}` : `may be a program on ${node}, which does not answer`;
  const problem = `${word} is a ${members === null ? 'node' : 'group'} and ${program}. Put the node or group before --`;
  const asProgram = [command, ...sshOptions(invocation), node, '--', ...invocation.arguments];
  const asTarget = targetForms(target, invocation);
  const alternatives = failures.length === 0 ? [asProgram, ...asTarget] : [...asTarget, asProgram];
  return fail(failure('usage_error', { problem, alternatives }));
}

/** Empty if the word as a node or group leaves no valid command. */
function targetForms({ command, word, argv, members }: Target, invocation: Invocation): readonly NextCommand[] {
  if (command === 'ssh' && (members === null || members.length === 1))
    return [['ssh', ...sshOptions(invocation), word, ...(argv.length === 0 ? [] : ['--', ...argv])]];
  if (argv.length === 0) return [];
  const limit = members === null ? null : textOption(invocation, 'parallel');
  const parallel = limit === null ? [] : ['--parallel', limit];
  // Only `exec` reaches several nodes.
  return [['exec', ...parallel, word, '--', ...(command === 'ssh' ? shellCommand(argv) : argv)]];
}

function sshOptions(invocation: Invocation): readonly string[] {
  const repeat = (option: string, name: string): readonly string[] =>
    listOption(invocation, name).flatMap((value) => [option, value]);
  const agent = flag(invocation, 'forwardAgent') ? ['-A'] : [];
  return [...agent, ...repeat('-L', 'local'), ...repeat('-R', 'remote'), ...repeat('-D', 'dynamic')];
}
