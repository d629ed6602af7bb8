// `ssh`, `exec` and `console`, which give the user's terminal to a guest.
import { ok, type Result, usageError } from '../core/errors/result.ts';
import { findRelativeSocket, type Forwarding, shellCommand } from '../core/guest/session.ts';
import { sshErrorStatus } from '../core/guest/ssh.ts';
import type { ProvisionReport } from '../core/report/reports.ts';
import { type OperationContext, readingStateOnce } from '../lab/context.ts';
import { operations, type RequestOf } from '../operations/call.ts';
import type { OptionsOf } from '../operations/specs.ts';
import { type CommandResult, hasTerminal, type Invocation, passedThrough } from './command.ts';
import { missingCommand, readEnvironment, splitNode } from './guest-command.ts';

export async function runSsh(request: OptionsOf<'ssh'>, invocation: Invocation): Promise<CommandResult> {
  const context = readingStateOnce(invocation);
  const { node, argv: words } = splitNode(invocation);
  const forwarding = readForwarding(request, words);
  if (!forwarding.ok) return forwarding;
  const env = await readEnvironment('ssh', request, invocation);
  if (!env.ok) return env;
  if (forwarding.value.forwardOnly && env.value !== undefined)
    return usageError('-N starts no shell, so it takes no variables');
  if (invocation.global.format !== 'text') return interactiveOnly({ command: 'ssh', node }, invocation);
  return runSession(
    {
      command: 'ssh',
      node,
      argv: shellCommand(words),
      env: env.value,
      forwarding: forwarding.value,
      showsHints: hasTerminal(invocation),
    },
    context,
  );
}

export async function runExec(request: OptionsOf<'exec'>, invocation: Invocation): Promise<CommandResult> {
  const context = readingStateOnce(invocation);
  const { all: isAll, parallel } = request;
  const { node, argv } = isAll ? { node: null, argv: invocation.arguments } : splitNode(invocation);
  if (argv.length === 0) return missingCommand(invocation, context);
  const variables = await readEnvironment('exec', request, invocation);
  if (!variables.ok) return variables;
  const env = variables.value;
  if (isAll) return execOnSeveral({ nodes: null, argv, env, parallel }, invocation);
  if (node !== null) {
    const members = await operations['group members']({ name: node }, context);
    if (!members.ok) return members;
    if (members.value !== null)
      return execOnSeveral({ nodes: [node], argv, env, parallel }, { ...invocation, ...context });
  }
  if (parallel !== undefined) return usageError('--parallel requires --all, or a group before --');
  if (invocation.global.format === 'text')
    return runSession({ command: 'exec', node, argv, env, showsHints: hasTerminal(invocation) }, context);
  const result = await operations.exec({ node, argv, env }, context);
  return result.ok ? { kind: 'result', exit: result.value.exitStatus, json: result.value, text: '' } : result;
}

export async function runConsole(request: OptionsOf<'console'>, invocation: Invocation): Promise<CommandResult> {
  const { node, root, run } = request;
  if (invocation.global.format !== 'text') return interactiveOnly({ command: 'console', node }, invocation);
  if (run !== null && !root) return usageError('--run requires --root');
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

function readForwarding(request: OptionsOf<'ssh'>, command: readonly string[]): Result<Forwarding> {
  const { forwardAgent, local, remoteForward: remote, dynamic, forwardOnly } = request;
  const forwarding = { forwardAgent, local, remote, dynamic, forwardOnly };
  if (forwarding.forwardOnly && command.length > 0) return usageError('ssh takes a command or -N, not both');
  const socket = findRelativeSocket(forwarding);
  return socket === undefined ? ok(forwarding) : usageError(`cannot forward socket ${socket}; use an absolute path`);
}

async function execOnSeveral(command: RequestOf<'exec nodes'>, invocation: Invocation): Promise<CommandResult> {
  const { nodesOutcome, streamNodeOutput } = await import('./node-output.ts');
  const run = async (context: OperationContext) =>
    nodesOutcome(await operations['exec nodes'](command, context), summarizeExec);
  if (invocation.global.format !== 'text') return run(invocation);
  return streamNodeOutput({ labelSingleNode: true }, (onOutput) => run({ ...invocation, onOutput }));
}

function summarizeExec({ status, nodes }: ProvisionReport): { text: string; exit: number } {
  const highest = Math.max(0, ...nodes.map(({ exitStatus }) => exitStatus ?? sshErrorStatus));
  return { text: '', exit: status === 'cancelled' ? 130 : highest };
}

async function runSession(request: RequestOf<'session'>, context: OperationContext): Promise<CommandResult> {
  return passedThrough(await operations.session(request, context));
}

/** Refuses structured output. A problem with the node takes precedence. */
async function interactiveOnly(
  { command, node }: RequestOf<'check access'>,
  invocation: Invocation,
): Promise<CommandResult> {
  const available = await operations['check access']({ node, command }, invocation);
  if (!available.ok) return available;
  const alternative = command === 'ssh' ? 'exec NODE COMMAND' : 'logs NODE';
  return usageError(`${command} is interactive and does not support --json or --yaml; use ${alternative} with --json`);
}
