// Connects each step kind to its effect, and runs a node's steps in order.
import type { Failure, Result } from '../../core/errors/result.ts';
import type { ActionKind, Authorized, Action } from '../../core/plan/actions.ts';
import type { OperationStep, Running } from '../../core/state/permits.ts';
import { claimStep } from '../../core/state/steps.ts';
import { copyEffects } from '../steps/copy.ts';
import { createEffects } from '../steps/create.ts';
import { diskImportEffects } from '../steps/disk-import.ts';
import { diskEffects } from '../steps/disks.ts';
import { guestEffects } from '../steps/guest-setup.ts';
import { powerEffects } from '../steps/power.ts';
import { removeEffects } from '../steps/remove.ts';
import { resizeEffects } from '../steps/resize.ts';
import { deviceEffects } from '../steps/reconfigure.ts';
import { shareEffects } from '../steps/shares.ts';
import { snapshotEffects } from '../steps/snapshots.ts';
import { suspendEffects } from '../steps/suspend.ts';
import { type Effect, type NodeContext, guardGuestWithLock } from './context.ts';
import { runStep, type RecordUpdate, type StepUpdate } from './step-runner.ts';

const effects = {
  ...createEffects,
  ...diskEffects,
  ...diskImportEffects,
  ...powerEffects,
  ...shareEffects,
  ...deviceEffects,
  ...removeEffects,
  ...resizeEffects,
  ...suspendEffects,
  ...guestEffects,
  ...snapshotEffects,
  ...copyEffects,
} satisfies { readonly [K in ActionKind]: Effect<K> };

export type NodeStep = OperationStep<Authorized<Action>>;

export interface NodeRun {
  /** The kind of the step at which the node stopped, or null if every step completed. */
  readonly stage: ActionKind | null;
  readonly failures: readonly Failure[];
  /** True if the command was interrupted before the run finished. */
  readonly interrupted: boolean;
  /** True if the run was rolled back completely. */
  readonly rolledBack?: boolean;
  /** The kinds of the completed steps. */
  readonly done: readonly ActionKind[];
}

/** Stops at the first failure and leaves later steps pending. An interrupt lets the current step finish. */
export async function executeSteps(context: NodeContext, steps: readonly NodeStep[]): Promise<NodeRun> {
  const done: ActionKind[] = [];
  for (const step of steps) {
    const stage = step.action.kind;
    if (context.signal.aborted) return { stage, failures: [], interrupted: true, done };
    const failures = await executeStep(context, step);
    if (failures.length > 0) return { stage, failures, interrupted: context.signal.aborted, done };
    done.push(stage);
  }
  return { stage: null, failures: [], interrupted: false, done };
}

async function executeStep(context: NodeContext, step: NodeStep): Promise<readonly Failure[]> {
  const claimed = await context.session.commit((state) => claimStep(state, step.id));
  if (!claimed.ok) return claimed.failures;
  const { ports } = context;
  const result = await runStep(context.session, step, (permit, record) => {
    const stepContext = {
      ...context,
      instanceUuid: step.action.uuid,
      ports: { ...ports, guest: guardGuestWithLock(ports.guest, permit) },
    };
    // The table has the matching effect for every kind, but TypeScript cannot correlate the key with the argument.
    const effect = effects[permit.kind] as AnyEffect;
    return effect(stepContext, permit, record);
  });
  return result.ok ? [] : result.failures;
}

type AnyEffect = (context: NodeContext, permit: Running<Action>, record: RecordUpdate) => Promise<Result<StepUpdate>>;
