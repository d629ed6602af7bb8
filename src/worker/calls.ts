// Calls an operation for the library, and converts its result to the JSON that the CLI would print.
import type { OperationContext } from '../api/context.ts';
import { operations, type RequestOf, type ResultOf } from '../api/operations.ts';
import type { OperationCall, WorkerOperation } from '../api/worker-protocol.ts';
import { connectionInventory } from '../core/ansible/connections.ts';
import { labsOutcome } from '../ui/all-labs.ts';
import { type FinalOutcome, success, type SuggestionContext } from '../ui/outcomes.ts';
import { changeOutcome, planOutcome, statusOutcome, cloneOutcome } from '../ui/results.ts';

type Renderer<Name extends WorkerOperation> = (
  operation: Name,
  request: RequestOf<Name>,
  result: ResultOf<Name>,
  view: SuggestionContext,
) => FinalOutcome | Promise<FinalOutcome>;

/** The result of any other operation is its JSON. */
const renderers: { readonly [Name in WorkerOperation]?: Renderer<Name> } = {
  plan: (_operation, _request, planned, view) => planOutcome(planned, { ...view, color: false }),
  status: (_operation, _request, report, view) => statusOutcome(report, view),
  up: changeOutcome,
  resize: changeOutcome,
  reload: changeOutcome,
  recreate: changeOutcome,
  provision: changeOutcome,
  start: changeOutcome,
  stop: changeOutcome,
  restart: changeOutcome,
  suspend: changeOutcome,
  resume: changeOutcome,
  destroy: changeOutcome,
  purge: changeOutcome,
  'purge --missing': (_operation, _request, result, view) => labsOutcome('purge', result, view.commandOptions),
  'snapshot save': changeOutcome,
  'snapshot restore': changeOutcome,
  'snapshot delete': changeOutcome,
  clone: (_operation, _request, cloned, view) => cloneOutcome(null, cloned, view),
  inventory: (_operation, _request, { hosts, ...files }) =>
    success({ json: connectionInventory(hosts, files), text: '' }),
};

export async function callOperation<Name extends WorkerOperation>(
  { operation, request }: OperationCall<Name>,
  context: OperationContext,
  view: SuggestionContext,
): Promise<FinalOutcome> {
  const result = await operations[operation](request, context);
  if (!result.ok) return { kind: 'failed', failures: result.failures, report: null };
  return renderers[operation]?.(operation, request, result.value, view) ?? success({ json: result.value, text: '' });
}
