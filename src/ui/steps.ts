// Renders provisioning steps in plans and reports.
import { oneLine } from '../core/base/text.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import type { Plan } from '../core/plan/model.ts';
import type { StepStatus } from '../core/provision/model.ts';
import type { StepsReport } from '../core/report/reports.ts';
import type { CachePlan, PlanDocument, RebuildPlan } from '../core/report/schemas.ts';
import { formatCommand, type InvocationOptions } from './errors.ts';
import { formatTable, type Terminal } from './format.ts';

type PlannedSteps = NonNullable<PlanDocument['steps']>;

interface StepOnNodes {
  readonly name: string;
  readonly nodes: readonly { readonly name: string; readonly status: StepStatus }[];
}

/** The steps that concern a node of the plan, in order. */
export function plannedSteps({ steps = [], nodes }: Plan): PlannedSteps {
  return steps
    .map((step) => ({
      ...step,
      nodes: nodes.flatMap(({ name, steps: own }) => {
        const plan = own?.find((each) => each.name === step.name);
        if (plan === undefined) return [];
        const { status, willRun, packages } = plan;
        return {
          name,
          status,
          willRun,
          ...(packages && { packages: { added: [...packages.added], removed: [...packages.removed] } }),
        };
      }),
    }))
    .filter((step) => step.nodes.length > 0);
}

const places = {
  nodes: '',
  host: ' (Ansible runs on this host)',
  control: ' (Ansible runs on the control node)',
} as const;

/** Shows every line of a command, because the plan is where a user reviews it. */
export function stepPlanLines(steps: PlannedSteps, options: InvocationOptions): readonly string[] {
  const lines = steps.flatMap((step) => {
    const willRun = step.nodes.some((node) => node.willRun);
    const details = [
      describeStatuses(step.nodes, step.manual === true ? 'not run' : 'pending'),
      ...(step.rerun === 'never' ? [] : [`rerun: ${step.rerun}`]),
      ...(step.serial === true ? ['serial'] : []),
      ...(step.manual === true ? ['manual'] : []),
    ];
    return [
      `  ${willRun ? '>' : ' '} ${step.name}: ${details.join('; ')}`,
      ...`${step.command}${places[step.runsOn]}`.split('\n').map((line) => `      ${oneLine(line)}`),
      ...step.nodes.flatMap(packageLines),
    ];
  });
  const skipped = steps
    .filter(({ manual }) => manual !== true)
    .map((step) => ({ ...step, nodes: step.nodes.filter(({ willRun }) => !willRun) }));
  return [...lines, ...skippedStepNotes(skipped, ['changed', 'unknown'], options)];
}

function packageLines({ name, packages }: PlannedSteps[number]['nodes'][number]): readonly string[] {
  const { added = [], removed = [] } = packages ?? {};
  return [
    ...(added.length === 0 ? [] : [`      + ${name}: ${added.join(', ')}`]),
    ...(removed.length === 0 ? [] : [`      - ${name}: ${removed.join(', ')} (removing a name uninstalls nothing)`]),
  ];
}

/** Empty if every step was already done. After an incomplete command, a changed step may still be due. */
export function stepReportLines(
  { steps }: StepsReport,
  options: InvocationOptions,
  isComplete: boolean,
): readonly string[] {
  const shown = steps.filter(({ nodes }) => nodes.some(({ status, ran }) => ran || status !== 'done'));
  if (shown.length === 0) return [];
  const rows = shown.map(({ name, nodes, recorded }) => [
    name,
    recorded === false ? 'not recorded, because of the added arguments' : describeStatuses(nodes),
  ]);
  return [
    '',
    ...formatTable(['STEP', 'STATUS'], rows, options),
    ...playbookLines(shown, options),
    ...skippedStepNotes(steps, isComplete ? ['changed'] : [], options),
  ];
}

function playbookLines(steps: StepsReport['steps'], terminal: Terminal): readonly string[] {
  const rows: string[][] = [];
  const warnings: string[] = [];
  for (const { name: step, playbook } of steps) {
    for (const { name, ok, changed, failed, unreachable } of playbook?.hosts ?? [])
      rows.push([step, oneLine(name), ...[ok, changed, failed, unreachable].map(String)]);
    for (const text of playbook?.warnings ?? []) warnings.push(`warning: step ${step}: ${oneLine(text)}`);
  }
  const header = ['STEP', 'HOST', 'OK', 'CHANGED', 'FAILED', 'UNREACHABLE'];
  return [...(rows.length === 0 ? [] : ['', ...formatTable(header, rows, terminal)]), ...warnings];
}

export function countStepsRun(report: StepsReport | undefined): number {
  return report?.steps.filter(({ nodes }) => nodes.some(({ ran }) => ran)).length ?? 0;
}

function describeStatuses(nodes: StepOnNodes['nodes'], pendingLabel = 'pending'): string {
  const statuses = [...new Set(nodes.map(({ status }) => status))];
  return statuses
    .map((status) => `${status === 'pending' ? pendingLabel : status} on ${namesWith(nodes, status).join(', ')}`)
    .join('; ');
}

function namesWith(nodes: StepOnNodes['nodes'], wanted: StepStatus): readonly string[] {
  return nodes.filter(({ status }) => status === wanted).map(({ name }) => name);
}

function skippedStepNotes(
  steps: readonly StepOnNodes[],
  statuses: readonly ('changed' | 'unknown')[],
  options: InvocationOptions,
): readonly string[] {
  return steps.flatMap(({ name, nodes }) =>
    statuses.flatMap((status) => {
      const names = namesWith(nodes, status);
      const command: NextCommand = ['provision', '--step', name, ...names];
      if (names.length === 0) return [];
      const rerun = formatCommand(command, options);
      // The digest does not tell an edit from a new variable that the step never reads.
      return status === 'changed'
        ? `note: step ${name} or its variables changed after it ran. It stays done; if the change affects it, run: ${rerun}`
        : `note: step ${name} has an unknown outcome. To run it again: ${rerun}. To continue without it, add --mark-done`;
    }),
  );
}

/** The lines of `plan --cache` in a lab that exists. */
export function rebuildPlanLines(rebuild: RebuildPlan, scope: readonly string[] | null): readonly string[] {
  const command = ['recreate', ...(scope ?? []), '--cache'].join(' ');
  const booting = rebuild.nodes.filter(({ cached, keptDisks }) => !cached && keptDisks.length > 0);
  const lines = booting.map(
    ({ name, keptDisks }) =>
      `${name} cannot use the cache, because it keeps ${keptDisks.join(' and ')}; --delete-persistent deletes such disks`,
  );
  return [...cachePlanLines(rebuild, command), ...lines.map((line) => `  ${oneLine(line)}`)];
}

/** The lines of `plan --cache`. */
export function cachePlanLines(plan: CachePlan | RebuildPlan, command: string): readonly string[] {
  const { result, template, message, steps, unchecked } = plan;
  const outcome =
    'nodes' in plan ? `${command} boots ${plan.nodes.map(({ name }) => name).join(', ') || 'no node'}` : result;
  const start = template === null ? `${outcome}: ${message}` : `${command} starts from template ${template}`;
  const firstToRun = steps.find(({ cached }) => !cached);
  const stepLines = steps.map((step) => {
    const remark = step.cached
      ? step.willRun
        ? 'runs again, because it has rerun: always'
        : ''
      : step === firstToRun && template !== null
        ? message
        : '';
    return `${(step.cached ? 'cached' : 'run').padEnd(6)}  ${step.name}${remark === '' ? '' : ` (${remark})`}`;
  });
  const limits = unchecked.length === 0 ? [] : [`not checked: ${unchecked.join('; ')}`];
  return [start, ...stepLines, ...limits].map((line) => `  ${oneLine(line)}`);
}
