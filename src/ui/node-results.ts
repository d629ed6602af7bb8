// The outcome of a command or a script that has run on several nodes.
import type { ProvisionReport } from '../core/report/reports.ts';
import { type FinalOutcome, success } from './outcomes.ts';

/** If `exit` is null, the error class determines the exit status of a failure. */
export function nodesOutcome(
  { status, nodes, failedUnits }: ProvisionReport,
  { text, exit }: { readonly text: string; readonly exit: number | null },
): FinalOutcome {
  const json = {
    status,
    nodes: nodes.map(({ failure: problem, ...node }) => ({ ...node, reason: problem?.reason ?? null })),
    ...(failedUnits && { failedUnits }),
  };
  if (status === 'complete') return success({ json, text });
  const failures = nodes.flatMap((node) => node.failure ?? []);
  return { kind: 'failed', failures, report: { json, text, status }, ...(exit === null ? {} : { exit }) };
}
