// The views of the commands that change the host as root.
import type { HostChangeReport } from '../lab/host-change.ts';
import { type FailedOutcome, type FinalOutcome, success } from '../ui/outcomes.ts';
import type { ViewContext } from './render.ts';

const summaries = { unchanged: 'nothing to do', planned: 'dry run, nothing was changed', changed: 'done' };

export function hostChangeView(
  { lines, ...json }: HostChangeReport,
  _request: unknown,
  { command }: ViewContext,
): FinalOutcome {
  return success({ json, text: [...lines, `${command}: ${summaries[json.status]}`].join('\n') });
}

/** `--lab` may name another user's lab, which the caller's own selection has not found. */
export function keepingLabName(
  outcome: FailedOutcome,
  _request: unknown,
  { commandOptions, labOptions }: ViewContext,
): Promise<FailedOutcome> {
  const isUnconfirmed = outcome.failures.some(
    ({ reason }) => reason === 'confirmation_required' || reason === 'declined',
  );
  const lab = commandOptions.lab ?? labOptions?.lab ?? null;
  return Promise.resolve(isUnconfirmed ? { ...outcome, commandOptions: { ...commandOptions, lab } } : outcome);
}
