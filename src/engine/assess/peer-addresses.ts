// Plans the steps that give changed server addresses to the running nodes outside a command's scope.
import { appliedLab, hasOutdatedAddresses, type LabView, plannedLab } from '../../core/guest/setup.ts';
import { addressUpdateActions } from '../../core/plan/steps.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { createSteps } from '../../core/state/operations.ts';
import { recordedPower } from '../../core/state/power.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { announceFailures } from '../runtime/report.ts';
import { type Task, tasksOf } from '../runtime/scheduler.ts';
import type { Assessment } from './host.ts';

/** Any other node receives the addresses in its next setup. The step of `keyTasks` also delivers them. */
export function peerAddressTasks(
  ports: EnginePorts,
  assessment: Assessment,
  keyTasks: readonly Task[],
): readonly Task[] {
  const { state, needs, grants } = assessment;
  if (state === null || state.lab === null) return [];
  const context = { state, lab: resultingLab(state, assessment), sha256: ports.identifiers.sha256 };
  const covered = new Set([...needs.map(({ name }) => name), ...keyTasks.map(({ node }) => node)]);
  const peers = Object.values(state.nodes).filter(
    (record) => !covered.has(record.name) && canRunScript(record) && hasOutdatedAddresses(record, context),
  );
  return tasksOf(createSteps(addressUpdateActions(grants, peers))).map((task) => ({
    ...task,
    onEnd: ({ stage, failures }) => {
      announceFailures(ports, task.node, failures);
      if (stage === null)
        ports.events.emit({ kind: 'node_finished', node: task.node, result: 'unchanged', detail: null });
    },
  }));
}

function resultingLab(state: LabState, { plan, needs }: Assessment): LabView {
  if (plan !== null) return plannedLab(plan, state);
  const lab = appliedLab(state);
  const destroyed = new Set<string>(needs.filter(({ need }) => need === 'destroy').map(({ name }) => name));
  return { ...lab, specs: Object.fromEntries(Object.entries(lab.specs).filter(([name]) => !destroyed.has(name))) };
}

function canRunScript(record: NodeRecord): boolean {
  const isSetUp = record.phase === 'committed' && record.guestSetup.state === 'complete';
  return isSetUp && recordedPower(record) === 'running' && vmRefusals({ record }, 'script').length === 0;
}
