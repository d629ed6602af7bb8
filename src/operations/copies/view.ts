import { displaySize } from '../../core/base/text.ts';
import { formatCommand } from '../../ui/errors.ts';
import { type FinalOutcome, operationOutcome, type SuggestionContext } from '../../ui/outcomes.ts';
import { operationText } from '../../ui/status.ts';
import { warningsJson } from '../../ui/warnings.ts';
import { type Views, withText } from '../render.ts';
import type { ImportReport } from './import.ts';
import type { Cloned } from './targets.ts';

export const views: Views = {
  clone: (cloned, { target }, context) =>
    // --lab would conflict with PADDOCK_HOME.
    cloneOutcome('name' in target && context.env['PADDOCK_HOME'] === undefined ? target.name : null, cloned, context),
  export: withText(({ nodes, file, sizeBytes, omittedShares }) => {
    const omitted = omittedShares.map(({ node, guest }) => `${node}: the share at ${guest} is not included`);
    return [...omitted, `exported ${nodes.join(', ')} to ${file} (${displaySize(sizeBytes)})`].join('\n');
  }),
  import: (imported, _request, context) => importOutcome(imported, context),
};

/** The clone is whole, so every suggested command selects it, and a retry only starts it. */
async function cloneOutcome(lab: string | null, cloned: Cloned, context: SuggestionContext): Promise<FinalOutcome> {
  const commandOptions = {
    file: null,
    lab,
    home: lab === null ? cloned.home : null,
    columns: context.commandOptions.columns,
  };
  const repeated = { ...context, commandOptions, arguments: [], options: {} };
  const outcome = await operationOutcome('start', cloned.report, repeated);
  if (outcome.kind === 'failed') return { ...outcome, commandOptions };
  const json = Object.assign({ lab, home: cloned.home }, outcome.json);
  return {
    ...outcome,
    json,
    text: `${operationText('clone', cloned.report, commandOptions)}\nUse the clone with: ${formatCommand(['status'], commandOptions)}`,
  };
}

/** The changes were also events, so only the JSON needs them. */
async function importOutcome({ report, changes }: ImportReport, context: SuggestionContext): Promise<FinalOutcome> {
  // The lab exists once there is a report, so `start` finishes an incomplete import.
  const command = report.status === 'complete' ? 'import' : 'start';
  const outcome = await operationOutcome(command, report, { ...context, arguments: [], options: {} });
  if (outcome.kind === 'failed') return outcome;
  const described = changes.flatMap(({ node, warning }) =>
    warningsJson([warning], context.commandOptions).warningDetails.map((details) => ({ node, ...details })),
  );
  return { ...outcome, json: Object.assign({}, outcome.json, { changes: described }) };
}
