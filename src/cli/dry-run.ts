// `--dry-run` of the commands that discard data.
import type { ResultOf } from '../api/operations.ts';
import type { Result } from '../core/errors/result.ts';
import { success } from '../ui/outcomes.ts';
import type { CommandResult, OptionSpec } from './command.ts';

export const dryRunOption: OptionSpec = { flags: '--dry-run', description: 'Show what would be deleted and kept' };

/** Prints the list that the command's confirmation would show. */
export function dryRunOutcome(command: string, preview: Result<ResultOf<'recreate preview'>>): CommandResult {
  if (!preview.ok) return preview;
  const { lines } = preview.value;
  const summary = lines.length === 0 ? 'nothing to do' : 'dry run, nothing was changed';
  return success({ json: { dryRun: true, command, lines }, text: [...lines, `${command}: ${summary}`].join('\n') });
}
