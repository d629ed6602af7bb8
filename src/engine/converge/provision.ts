// Runs the steps of a manifest: after `up`, `reload` and `recreate`, or alone for `provision`.
import { mergeReports, type PlaybookReport } from '../../core/ansible/playbook-report.ts';
import { describeRehearsal } from '../../core/ansible/rehearsal-report.ts';
import type { NodeName } from '../../core/base/primitives.ts';
import { nearestName } from '../../core/base/text.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, type Failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { lockoutOf } from '../../core/guest/lockout.ts';
import { selectNodes } from '../../core/plan/desired.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import type { Provisioning } from '../../core/provision/model.ts';
import { type ForcedOptions, isRunning, recordResult, type Selection, Tally } from '../../core/provision/progress.ts';
import { planStep } from '../../core/provision/status.ts';
import type { NodeReport, OperationReport, StepsReport } from '../../core/report/reports.ts';
import { existingNodeNames } from '../../core/state/groups.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import type { Review } from '../assess/needs.ts';
import { checkAfterRun } from '../inspect/failed-units.ts';
import { openProxyPorts, requireContained, withRefusals } from '../provision/containment.ts';
import { checkSteps, type DueStep } from '../provision/preflight.ts';
import type { StepRun, StepRunResult } from '../provision/run.ts';
import { withLock } from '../runtime/lock.ts';
import { requireState } from '../runtime/mutation.ts';
import type { EnginePorts, PlannedRequest, RunOptions } from '../runtime/ports.ts';
import { nodeReport, operationReport } from '../runtime/report.ts';

export type StepChoice = Pick<PlannedRequest, 'command' | 'wait' | 'provisioning' | 'provision'>;

/** The steps that an applying command may run. `--no-provision` leaves only the guest settings. */
export function allowedProvisionSteps({ command, wait, provisioning, provision }: StepChoice): Selection['steps'] {
  if (provisioning === undefined || command === 'resize' || !wait) return [];
  return automaticSteps(provisioning).filter(({ action }) => provision !== false || action.kind === 'settings');
}

function automaticSteps({ steps }: Provisioning): Selection['steps'] {
  return steps.filter(({ manual }) => manual !== true);
}

/** Checks the secrets and tools of the steps that will follow an operation. */
export async function checkPlannedSteps(
  ports: EnginePorts,
  request: PlannedRequest,
  { plan }: Pick<Review, 'plan'>,
): Promise<Result<unknown>> {
  const allowed = new Set(allowedProvisionSteps(request).map(({ name }) => name));
  const due = (plan?.nodes ?? []).flatMap(({ name: node, steps = [] }) =>
    steps
      .filter(({ name, willRun }) => allowed.has(name) && (willRun || request.command === 'recreate'))
      .map(({ name }) => ({ step: name, node })),
  );
  if (request.provisioning === undefined || due.length === 0) return ok(undefined);
  return checkSteps(ports, request.provisioning, due);
}

/** Runs the pending steps on the nodes of a completed operation. Otherwise only reports them. */
export async function provisionAfter(
  ports: EnginePorts,
  request: PlannedRequest,
  report: OperationReport,
): Promise<Result<OperationReport>> {
  const { provisioning, command } = request;
  if (provisioning === undefined || command === 'resize') return ok(report);
  const read = await ports.store.read();
  if (!read.ok || read.value === null) return read.ok ? ok(report) : read;
  const steps = report.status === 'complete' ? allowedProvisionSteps(request) : [];
  // A node that was rolled back is not in the report, but its steps are still pending.
  const nodes = provisioning.nodes.map(({ name }) => name).filter((name) => request.scope?.includes(name) ?? true);
  const selection = { provisioning, steps, nodes, forced: null };
  const result = await runSelected(ports, read.value, selection, {
    ...request,
    between: await request.betweenSteps?.(report),
  });
  const unrun = { state: read.value, tally: new Tally() };
  return ok(withSteps(report, selection, result.ok ? result.value : { ...unrun, failures: result.failures }, request));
}

interface ProvisionStepsRequest extends RunOptions, ForcedOptions {
  readonly scope: readonly string[] | null;
  readonly step: string | null;
  readonly markDone: boolean;
  readonly provisioning: Provisioning;
}

/** `paddock provision`. The nodes that have steps to run must be running. */
export async function provisionSteps(
  ports: EnginePorts,
  request: ProvisionStepsRequest,
): Promise<Result<OperationReport>> {
  const command = 'provision';
  const state = await requireState(ports, command);
  if (!state.ok) return state;
  const selection = selectSteps(state.value, request);
  if (!selection.ok) return selection;
  const due = findDue(state.value, selection.value);
  const busy = [...new Set(due.map(({ node }) => node))];
  const absent = busy.filter((name) => !existingNodeNames(state.value).includes(name));
  if (absent.length > 0) return fail(failure('not_created', { nodes: absent, next: [['up', ...absent]] }));
  if (busy.length > 0 && !request.markDone) {
    const run = { command, signal: request.signal, nodes: request.provisioning.nodes, targets: busy };
    const contained = await requireContained(ports, state.value, run);
    if (!contained.ok) return contained;
    const { findGuests } = await import('../guests/guests.ts');
    const guests = await findGuests(ports, { scope: busy, command, signal: request.signal });
    if (!guests.ok) return guests;
    const records = busy.flatMap((name) => state.value.nodes[name] ?? []);
    const faults = records.flatMap((record) => vmRefusals({ record }, 'script'));
    if (faults.length > 0) return fail(...faults);
    const { provisioning, signal } = request;
    const opened = await openProxyPorts(ports, state.value, { command, signal, provisioning, targets: busy });
    if (!opened.ok) return opened;
  }
  const result = request.markDone
    ? await markDone(ports, selection.value, request.signal)
    : await runSelected(ports, state.value, selection.value, { ...request, command });
  if (!result.ok) return markNothingChanged(result);
  const after = result.value.state;
  const nodes = selection.value.nodes
    .flatMap((name) => after.nodes[name] ?? [])
    .map((record) => nodeReport(record, { outcome: null, action: 'none', before: record, state: after, run: null }));
  const report = withSteps(
    { ...operationReport(after, null, nodes), retained: [] },
    selection.value,
    result.value,
    request,
  );
  if (!request.markDone || request.step === null || report.provisioning === undefined) return ok(report);
  return ok({ ...report, provisioning: { ...report.provisioning, markedDone: request.step } });
}

function selectSteps(
  state: LabState,
  { provisioning, scope, step, markDone: isMarking, addedArguments, terminal }: ProvisionStepsRequest,
): Result<Selection> {
  const selected = selectNodes(scope, { nodes: provisioning.nodes, skipped: [] });
  if (!selected.ok) return selected;
  const nodes = selected.value ?? provisioning.nodes.map(({ name }) => name);
  if (step === null) return ok({ provisioning, steps: automaticSteps(provisioning), nodes, forced: null });
  const present = provisioning.steps.filter((each) =>
    nodes.some((node) => planStep(provisioning, each, node, state.nodes[node]) !== null),
  );
  const names = present.map(({ name }) => name);
  if (!names.includes(step)) {
    const isOnOtherNodes = provisioning.steps.some(({ name }) => name === step);
    return fail(failure('unknown_step', { name: step, nearest: isOnOtherNodes ? null : nearestName(step, names) }));
  }
  const steps = present.filter(({ name, action }) => name === step || (action.kind === 'settings' && !isMarking));
  if (addedArguments && steps.every(({ action }) => action.kind !== 'playbook'))
    return usageError(`step ${step} is not a playbook, so it takes no arguments`);
  return ok({ provisioning, steps, nodes, forced: step, addedArguments, terminal });
}

function findDue(state: LabState, selection: Selection): readonly (DueStep & { digest: string })[] {
  const { provisioning, steps, nodes, forced } = selection;
  return steps.flatMap((step) =>
    nodes.flatMap((node) => {
      const record = state.nodes[node]?.phase === 'destroyed' ? null : state.nodes[node];
      const plan = planStep(provisioning, step, node, record);
      return plan !== null && (plan.willRun || step.name === forced)
        ? [{ step: step.name, node, digest: plan.digest }]
        : [];
    }),
  );
}

async function runSelected(
  ports: EnginePorts,
  state: LabState,
  selection: Selection,
  { command, parallel, signal, between }: Pick<StepRun, 'command' | 'parallel' | 'signal' | 'between'>,
): Promise<Result<StepRunResult>> {
  const hasRecords = selection.nodes.some((node) => state.nodes[node]?.provisioning !== undefined);
  const due = findDue(state, selection);
  if (selection.steps.length === 0 || (due.length === 0 && !hasRecords))
    return ok({ state, tally: new Tally(), failures: [] });
  const applied = Object.values(state.lab?.applied ?? {}).map(({ spec }) => spec);
  const secrets = await checkSteps(ports, selection.provisioning, due, applied);
  if (!secrets.ok) return secrets;
  const { runSteps } = await import('../provision/run.ts');
  const startedAt = ports.clock.now();
  const result = await runSteps(ports, state, {
    ...selection,
    command,
    parallel,
    signal,
    between,
    secrets: secrets.value,
  });
  // One report covers all steps, so that its manifest lines do too.
  const reports = selection.steps.flatMap(({ name }) => playbookOf(result.tally, name, selection.nodes).playbook ?? []);
  for (const text of describeRehearsal(mergeReports(reports), selection.provisioning.policy))
    ports.events.emit({ kind: 'note', text });
  const failedUnits = await checkAfterRun(ports, { changed: changedGuests(selection, result) }, signal);
  return ok({ ...(await withRefusals(ports, result, startedAt)), ...(failedUnits.length > 0 && { failedUnits }) });
}

/** The running nodes on which a step of the user has run, except those whose lock-out a failure already names. */
function changedGuests({ steps }: Selection, { state, tally, failures }: StepRunResult): readonly NodeRecord[] {
  return Object.values(state.nodes).filter(
    (record) =>
      isRunning(record) &&
      steps.some(({ name, action }) => action.kind !== 'settings' && tally.of(name, record.name).length > 0) &&
      lockoutOf(failures.filter((each) => firstNode(each) === record.name)) === undefined,
  );
}

/** Refuses a step that may still be running, because its outcome would replace the mark. */
function markDone(ports: EnginePorts, selection: Selection, signal: AbortSignal): Promise<Result<StepRunResult>> {
  return withLock(ports, { command: 'provision', signal }, async (session) => {
    const at = ports.clock.now();
    const due = findDue(session.state, selection);
    const open = due.find(({ step, node }) => session.state.nodes[node]?.provisioning?.attempt?.step === step);
    if (open !== undefined)
      return fail(
        failure('step_unfinished', { step: open.step, nodes: [open.node], problem: 'it may still be running' }),
      );
    const committed = await session.commit((state) =>
      due.reduce((next, { step, node, digest }) => {
        const record = next.nodes[node];
        return record === undefined
          ? next
          : recordResult(next, record, { step, digest, status: 'done', at }, 'marked as done');
      }, state),
    );
    return committed.ok ? ok({ state: committed.value, tally: new Tally(), failures: [] }) : committed;
  });
}

function withSteps(
  report: OperationReport,
  selection: Selection,
  { state, tally, failures, refused, failedUnits }: StepRunResult,
  { signal }: RunOptions,
): OperationReport {
  const { provisioning, nodes, forced, addedArguments } = selection;
  const steps: StepsReport['steps'][number][] = [];
  for (const step of provisioning.steps) {
    const { name } = step;
    if (step.manual === true && name !== forced) continue;
    const statuses = nodes.flatMap((node) => {
      const plan = planStep(provisioning, step, node, state.nodes[node]);
      const ran = tally.of(name, node).some(({ status }) => status !== 'absent');
      // Removing the last guest setting leaves no step.
      return plan === null && !ran ? [] : [{ name: node, status: plan?.status ?? 'done', ran }];
    });
    const record = addedArguments && name === forced && ({ recorded: false } as const);
    if (statuses.length > 0) steps.push({ name, nodes: statuses, ...playbookOf(tally, name, nodes), ...record });
  }
  if (steps.length === 0 && failures.length === 0) return report;
  const isOpen = steps.some((step) => step.nodes.some(({ status }) => status !== 'done' && status !== 'changed'));
  // A rerun that never started leaves the status of its earlier run.
  const missesRerun = (): boolean =>
    findDue(state, selection).some(({ step, node }) => tally.of(step, node).at(-1)?.status !== 'done');
  const stepStatus = failures.length > 0 ? 'error' : report.status;
  return {
    ...report,
    nodes: report.nodes.map((node) => withCurrentPower(node, state)),
    status: signal.aborted && (isOpen || missesRerun() || addedArguments) ? 'cancelled' : stepStatus,
    failures: [
      ...report.failures,
      ...failures.map((each) => ({ node: firstNode(each), stage: 'provision' as const, failure: each })),
    ],
    provisioning: { steps, ...(refused && { refused }), ...(failedUnits && { failedUnits }) },
  };
}

/** A serial step runs its playbook once for each node. Of several attempts, the last counts. */
function playbookOf(tally: Tally, step: string, nodes: readonly NodeName[]): { readonly playbook?: PlaybookReport } {
  const reports = [...new Set(nodes.flatMap((node) => tally.of(step, node).at(-1)?.playbook ?? []))];
  return reports.length === 0 ? {} : { playbook: mergeReports(reports) };
}

/** Another command may have stopped the node during a step. */
function withCurrentPower(node: NodeReport, state: LabState): NodeReport {
  const record = state.nodes[node.name];
  if (node.state !== 'running' || record === undefined || isRunning(record)) return node;
  const current = nodeReport(record, { outcome: node.outcome, action: 'none', before: record, state, run: null });
  return { ...current, action: node.action };
}

function firstNode(problem: Failure): NodeName | null {
  if ('node' in problem) return problem.node as NodeName | null;
  return 'nodes' in problem ? ((problem.nodes[0] as NodeName | undefined) ?? null) : null;
}
