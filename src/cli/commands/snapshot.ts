import { commandLine, withoutApproval } from '../../core/commands/lines.ts';
import { operations } from '../../operations/call.ts';
import { perform } from '../../operations/perform.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import { formatCommand } from '../../ui/errors.ts';
import type { CommandResult, HandWritten, Invocation } from '../command.ts';

export const commands: HandWritten = {
  'snapshot save': (request, invocation) => performInOrder('snapshot save', request, invocation),
  'snapshot restore': (request, invocation) => performInOrder('snapshot restore', request, invocation),
};

/** Vagrant takes the node before the snapshot name. If a failure shows that the two were swapped, suggests the right order. */
async function performInOrder(
  command: 'snapshot save' | 'snapshot restore',
  request: OptionsOf<typeof command>,
  invocation: Invocation,
): Promise<CommandResult> {
  const outcome = await perform(command, request, invocation);
  const [node = '', name, ...others] = invocation.arguments;
  const hasFailed = outcome.kind === 'failed' && outcome.report === null && invocation.options.dryRun !== true;
  if (!hasFailed || name === undefined || others.length > 0) return outcome;
  const isSwapped = outcome.failures.some(
    (each) =>
      (command === 'snapshot save' && each.reason === 'unknown_node' && each.name === name) ||
      (command === 'snapshot restore' && each.reason === 'snapshot_not_found' && each.known.includes(name)),
  );
  const known = isSwapped ? await operations['node names']({}, invocation) : null;
  if (known?.ok !== true || !known.value.includes(node)) return outcome;
  const repeated = commandLine(command, { ...withoutApproval(request), name, scope: [node] });
  return { ...outcome, firstSuggestion: formatCommand(repeated, invocation.commandOptions) };
}
