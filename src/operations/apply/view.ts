import type { CommandRequest } from '../../core/commands/lines.ts';
import { foldNotices, formatNotice, type Notice } from '../../core/manifest/diagnostics.ts';
import { formatCommand } from '../../ui/errors.ts';
import { type FinalOutcome, operationOutcome, type Output, success } from '../../ui/outcomes.ts';
import { planJson, planText, validateJson, validateText } from '../../ui/plan.ts';
import { type ChangeViewContext, findingsExit, previewView, type ViewContext, type Views } from '../render.ts';
import type { Applied } from './apply.ts';
import type { Planned } from './work.ts';

// `plan` must not wait for this code to load.
const loadProvisionView = () => import('./provision-view.ts');

export const views: Views = {
  validate({ desired, source, missingImages }, _request, { verbose }) {
    const json = validateJson(desired, source, missingImages);
    return withNotices(
      success({ json, text: validateText(json) }),
      desired.notices,
      noticeLines(desired.notices, verbose),
    );
  },
  plan(planned, { exitCode }, context) {
    const outcome = planOutcome(planned, context);
    const isUpToDate = planned.plan.nodes.every(({ action }) => action === 'none');
    return exitCode && !isUpToDate ? { ...outcome, exit: findingsExit } : outcome;
  },
  up: creationView,
  async provision(applied, request, context) {
    const { shownRequest, withResumeAdvice } = await loadProvisionView();
    const outcome = await appliedView(applied, shownRequest(request, context), context);
    return withResumeAdvice(outcome, applied.report, request, context);
  },
  'provision --script': async (report, _request, context) => (await loadProvisionView()).scriptOutcome(report, context),
  reload: appliedView,
  resize: appliedView,
  recreate: creationView,
  'recreate preview': previewView,
};

export function planOutcome(
  { plan, notices, ...planned }: Planned,
  { commandOptions, color, verbose }: Pick<ViewContext, 'commandOptions' | 'color' | 'verbose'>,
): FinalOutcome {
  const view = { ...planned, commandOptions };
  const output = { json: planJson(plan, view), text: planText(plan, { ...view, color }) };
  return withNotices(success(output), notices, noticeLines(notices, verbose));
}

async function appliedView(
  { report, scope, savedManifest, notices }: Applied,
  options: CommandRequest,
  context: ChangeViewContext,
): Promise<FinalOutcome> {
  const outcome = await operationOutcome(context.command, report, {
    ...context,
    arguments: scope ?? [],
    options,
    savedManifest,
  });
  // The notices were also events, so only the JSON needs them.
  return withNotices(outcome, notices, []);
}

async function creationView(
  applied: Applied,
  request: CommandRequest,
  context: ChangeViewContext,
): Promise<FinalOutcome> {
  const outcome = await appliedView(applied, request, context);
  if (context.isRemedy || outcome.kind !== 'result') return outcome;
  return { ...outcome, text: [outcome.text, ...accessHints(applied, context)].join('\n') };
}

/** The commands that open a shell, and run a command in a checkout's node or Ansible on any other lab. */
function accessHints(
  { report: { nodes }, source, workdirNodes }: Applied,
  { commandOptions, remote }: ViewContext,
): readonly string[] {
  const running = nodes.filter(({ state }) => state === 'running');
  const checkoutNode = running.find(({ name }) => workdirNodes.includes(name));
  const node = checkoutNode ?? running[0];
  if (node === undefined) return [];
  const shell = ['', `Shell:    ${formatCommand(['ssh', node.name], commandOptions)}`];
  if (remote !== undefined && nodes.some(({ ports }) => ports !== undefined))
    shell.push(`Ports:    ${formatCommand(['tunnel'], commandOptions)}`);
  if (checkoutNode !== undefined)
    return [...shell, `Command:  ${formatCommand(['exec', node.name], commandOptions)} -- COMMAND`];
  if (source.kind !== 'file') return shell;
  return [...shell, `Ansible:  ${formatCommand(['ansible-playbook', 'PLAYBOOK'], commandOptions)}`];
}

function noticeLines(notices: readonly Notice[], verbose: boolean): readonly string[] {
  return verbose ? notices.map(formatNotice) : foldNotices(notices);
}

/** Adds the manifest's notices to the JSON, and puts `lines` above the text. */
function withNotices(outcome: FinalOutcome, notices: readonly Notice[], lines: readonly string[]): FinalOutcome {
  if (notices.length === 0) return outcome;
  const amended = <D extends Output>(output: D): D => ({
    ...output,
    json: Object.assign({}, output.json, { notices }),
    text: [...lines, output.text].join('\n'),
  });
  if (outcome.kind === 'result') return amended(outcome);
  return outcome.report === null ? outcome : { ...outcome, report: amended(outcome.report) };
}
