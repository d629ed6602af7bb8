// Connects `provision` to the terminal: a playbook may use it, and a script streams its output.
import { ok } from '../core/errors/result.ts';
import { parseTimeout } from '../core/provision/timeout.ts';
import { resolvePath } from '../lab/working-directory.ts';
import { perform } from '../operations/perform.ts';
import type { OptionsOf } from '../operations/specs.ts';
import { type CommandResult, hasTerminal, type Invocation } from './command.ts';
import { withNodeOutput } from './node-output.ts';

export async function provision(options: OptionsOf<'provision'>, invocation: Invocation): Promise<CommandResult> {
  if (options.script === null) {
    const terminal = options.step !== null && hasTerminal(invocation);
    return perform('provision', { ...options, ...splitArguments(invocation.arguments), terminal }, invocation);
  }
  const script = options.script === '-' ? ok('-') : resolvePath(invocation, options.script);
  if (!script.ok) return script;
  const timeoutSeconds = options.timeout === null ? null : parseTimeout(options.timeout);
  const request = { ...options, script: script.value, timeoutSeconds: timeoutSeconds ?? undefined };
  return withNodeOutput(invocation, { labelSingleNode: false }, (caller) =>
    perform('provision --script', request, caller),
  );
}

/** Ansible's arguments start with an option, because node names can also follow `--`. */
function splitArguments(words: readonly string[]): Pick<OptionsOf<'provision'>, 'nodes' | 'args'> {
  const nodeCount = [...words, '-'].findIndex((word) => word.startsWith('-'));
  return { nodes: nodeCount === 0 ? null : words.slice(0, nodeCount), args: words.slice(nodeCount) };
}
