// `provision`: runs the steps of the manifest, or a single script.
import { hideExtraVariables } from '../core/ansible/playbook-arguments.ts';
import { ok } from '../core/errors/result.ts';
import type { ProvisionReport } from '../core/report/reports.ts';
import type { OperationContext } from '../lab/context.ts';
import { resolvePath } from '../lab/working-directory.ts';
import { operations } from '../operations/call.ts';
import { render, viewContext } from '../operations/perform.ts';
import type { OptionsOf } from '../operations/specs.ts';
import { provisionText } from '../ui/status.ts';
import { type CommandResult, hasTerminal, type Invocation } from './command.ts';
import { nodesOutcome, streamNodeOutput } from './node-output.ts';
import { timeoutOption } from './options.ts';
import { adviseOnResuming, explainNoResume } from './playbook-advice.ts';

export function provision(request: OptionsOf<'provision'>, invocation: Invocation): Promise<CommandResult> {
  return request.script === null ? runSteps(request, invocation) : runScript(request.script, request, invocation);
}

async function runSteps(options: OptionsOf<'provision'>, invocation: Invocation): Promise<CommandResult> {
  // Ansible's arguments start with an option, because node names can also follow `--`.
  const words = invocation.arguments;
  const nodeCount = [...words, '-'].findIndex((word) => word.startsWith('-'));
  const request = {
    ...options,
    nodes: nodeCount === 0 ? null : words.slice(0, nodeCount),
    args: words.slice(nodeCount),
    terminal: options.step !== null && hasTerminal(invocation),
  };
  const applied = await operations.provision(request, invocation);
  if (!applied.ok) return applied;
  // Scripts run the retry in the JSON as it is.
  const args = invocation.global.format === 'text' ? hideExtraVariables(request.args) : request.args;
  const outcome = await render('provision', applied.value, { ...request, args }, viewContext('provision', invocation));
  const step = applied.value.report.provisioning?.steps.find(({ name }) => name === request.step);
  if (step?.playbook === undefined || outcome.kind !== 'failed' || outcome.report === null) return outcome;
  const { report } = outcome;
  const withRemark = (remark: string): typeof report => ({ ...report, text: `${report.text}\n${remark}` });
  const { resumeAt, noResumeReason, lostHandlers } = step.playbook;
  if (noResumeReason !== undefined) return { ...outcome, report: withRemark(explainNoResume(noResumeReason)) };
  if (resumeAt === undefined) return outcome;
  const command = ['provision', '--step', step.name, ...words.slice(0, nodeCount), '--'];
  const { remark, line } = adviseOnResuming(invocation, command, request.args, { resumeAt, lostHandlers });
  return { ...outcome, firstSuggestion: line, report: withRemark(remark) };
}

async function runScript(
  file: string,
  options: OptionsOf<'provision'>,
  invocation: Invocation,
): Promise<CommandResult> {
  const script = file === '-' ? ok(file) : resolvePath(invocation, file);
  if (!script.ok) return script;
  const timeout = timeoutOption(options.timeout);
  if (!timeout.ok) return timeout;
  const request = { ...options, script: script.value, timeoutSeconds: timeout.value ?? undefined };
  const run = async (context: OperationContext) =>
    nodesOutcome(await operations['provision --script'](request, context), (report) =>
      summarizeScript(report, invocation),
    );
  if (invocation.global.format !== 'text') return run(invocation);
  return streamNodeOutput({ labelSingleNode: false }, (onOutput) => run({ ...invocation, onOutput }));
}

/** With a single node, the script's exit status is passed through. */
function summarizeScript(
  report: ProvisionReport,
  { commandOptions }: Invocation,
): { text: string; exit: number | null } {
  if (report.nodes.length > 1) return { text: provisionText(report, commandOptions), exit: null };
  return { text: '', exit: report.nodes[0]?.exitStatus ?? null };
}
