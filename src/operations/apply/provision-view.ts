// Renders the run of a script, and the advice that follows a failed playbook step.
import { hideExtraVariables } from '../../core/ansible/playbook-arguments.ts';
import type { OperationReport, ProvisionReport } from '../../core/report/reports.ts';
import { nodesOutcome } from '../../ui/node-results.ts';
import type { FinalOutcome } from '../../ui/outcomes.ts';
import { adviseOnResuming, explainNoResume } from '../../ui/playbook-advice.ts';
import { provisionText } from '../../ui/status.ts';
import type { ViewContext } from '../render.ts';
import type { OptionsOf } from '../specs.ts';

/** With a single node, the script's exit status is passed through. */
export function scriptOutcome(report: ProvisionReport, { commandOptions }: ViewContext): FinalOutcome {
  if (report.nodes.length > 1) return nodesOutcome(report, { text: provisionText(report, commandOptions), exit: null });
  return nodesOutcome(report, { text: '', exit: report.nodes[0]?.exitStatus ?? null });
}

/** Text hides the values of `-e`. Scripts run the retry in the JSON as it is. */
export function shownRequest(request: OptionsOf<'provision'>, { global }: ViewContext): OptionsOf<'provision'> {
  return global?.format === 'text' ? { ...request, args: hideExtraVariables(request.args) } : request;
}

export function withResumeAdvice(
  outcome: FinalOutcome,
  { provisioning }: OperationReport,
  request: OptionsOf<'provision'>,
  context: ViewContext,
): FinalOutcome {
  const step = provisioning?.steps.find(({ name }) => name === request.step);
  if (context.global === undefined || step?.playbook === undefined) return outcome;
  if (outcome.kind !== 'failed' || outcome.report === null) return outcome;
  const { report } = outcome;
  const withRemark = (remark: string): typeof report => ({ ...report, text: `${report.text}\n${remark}` });
  const { resumeAt, noResumeReason, lostHandlers } = step.playbook;
  if (noResumeReason !== undefined) return { ...outcome, report: withRemark(explainNoResume(noResumeReason)) };
  if (resumeAt === undefined) return outcome;
  const command = ['provision', '--step', step.name, ...(request.nodes ?? []), '--'];
  const { remark, line } = adviseOnResuming(context, command, request.args, { resumeAt, lostHandlers });
  return { ...outcome, firstSuggestion: line, report: withRemark(remark) };
}
