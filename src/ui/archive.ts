// Renders the result of `import`.
import type { ImportReport } from '../api/operations/archive.ts';
import { operationOutcome, type FinalOutcome, type SuggestionContext } from './outcomes.ts';
import { warningsJson } from './warnings.ts';

/** The changes were also events, so only the JSON needs them. */
export async function importOutcome(
  { report, changes }: ImportReport,
  context: SuggestionContext,
): Promise<FinalOutcome> {
  // The lab exists once there is a report, so `start` finishes an incomplete import.
  const command = report.status === 'complete' ? 'import' : 'start';
  const outcome = await operationOutcome(command, report, { ...context, arguments: [], options: {} });
  if (outcome.kind === 'failed') return outcome;
  const described = changes.flatMap(({ node, warning }) =>
    warningsJson([warning], context.commandOptions).warningDetails.map((details) => ({ node, ...details })),
  );
  return { ...outcome, json: Object.assign({}, outcome.json, { changes: described }) };
}
