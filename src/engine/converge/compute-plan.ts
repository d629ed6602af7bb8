// Computes the plan that `plan` shows and `converge` applies. `plan` does not load the code that applies it.
import type { Failure, Result } from '../../core/errors/result.ts';
import { hasChange } from '../../core/plan/changes.ts';
import type { Plan } from '../../core/plan/model.ts';
import { makePlan, type PlanRequest } from '../../core/plan/planner.ts';
import { mustResume } from '../../core/plan/refusals.ts';
import type { LabState } from '../../core/state/model.ts';
import { markExitedVms } from '../../core/state/nodes.ts';
import { recordedPower } from '../../core/state/power.ts';
import type { Identifiers, Processes } from '../../ports/host.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const driftReasons = new Set<Failure['reason']>([
  'reload_required',
  'resize_required',
  'recreate_required',
  'nodes_removed',
  'envelope_changed',
]);

interface PlanningPorts extends Pick<EnginePorts, 'routing'> {
  readonly identifiers: Pick<Identifiers, 'sha256'>;
  readonly processes: Pick<Processes, 'checkLiveness'>;
}

/** Computes the plan without contacting QEMU. `plan` and the applying commands all use it, so their hashes match. */
export function computePlan(ports: PlanningPorts, request: Omit<PlanRequest, 'sha256'>): Result<Plan> {
  const state = withExitedVms(ports, request.state);
  return makePlan({ ...request, state, sha256: ports.identifiers.sha256, hostAddresses: ports.routing.addresses() });
}

export function withExitedVms({ processes }: PlanningPorts, state: LabState | null): LabState | null {
  return state && markExitedVms(state, (process) => processes.checkLiveness(process) === 'gone');
}

/** If selected nodes are stopped, adds `start` to the last drift failure, because `start` ignores the manifest. */
export function suggestStart(
  failures: readonly Failure[],
  { nodes, scope }: Plan,
  state: LabState | null,
): readonly Failure[] {
  const records = nodes.flatMap(({ name, committed }) => (committed === null ? [] : (state?.nodes[name] ?? [])));
  // `start` would boot a closing node with internet access, and a failure already suggests `resume` where it is needed.
  const excluded = nodes
    .filter((node) => hasChange(node, 'internet_closed') || mustResume(node))
    .map(({ name }) => name);
  // `start` refuses a Git directory that is no longer the worktree's.
  for (const { name, spec } of records) {
    const wanted = nodes.find((node) => node.name === name)?.desired?.spec.shares ?? spec.shares;
    const isStale = spec.shares.some(
      (old) => old.gitDirectoryOf !== undefined && wanted.every(({ host }) => host !== old.host),
    );
    if (isStale) excluded.push(name);
  }
  const stopped = records.filter(
    (record) => record.phase === 'committed' && recordedPower(record) === 'stopped' && !excluded.includes(record.name),
  );
  if (stopped.length === 0) return failures;
  const isWholeLab = scope === null && stopped.length === records.length;
  const start = ['start', ...(isWholeLab ? [] : stopped.map(({ name }) => name))];
  const last = failures.findLast(({ reason }) => driftReasons.has(reason));
  return failures.map((each) => (each === last ? { ...each, start } : each));
}

/** Gives the predicted refusals the `start` command that `up` would suggest. */
export function withStartAdvice(ports: PlanningPorts, plan: Plan, state: LabState | null): Plan {
  const causes = suggestStart(
    plan.blocked.map(({ cause }) => cause),
    plan,
    withExitedVms(ports, state),
  );
  return { ...plan, blocked: plan.blocked.map((block, index) => ({ ...block, cause: causes[index] ?? block.cause })) };
}
