// Compares the provisioning steps with what a node instance has recorded.
import type { NodeName } from '../base/primitives.ts';
import type { NodeRecord } from '../state/model.ts';
import type { NodeProvisioning, StepResult } from '../state/step-records.ts';
import {
  isBuiltInStep,
  type Provisioning,
  type ProvisionStep,
  type NodeStepPlan,
  type StepStatus,
  type StepDescription,
} from './model.ts';
import { packageChanges } from './packages.ts';
import { findResult } from './results.ts';
import { noSettings } from './settings.ts';

type Recorded = Pick<NodeRecord, 'provisioning'> | null | undefined;

/** The steps that concern a node, in order. `record` is absent for a new instance. */
export function planNodeSteps(provisioning: Provisioning, node: NodeName, record: Recorded): readonly NodeStepPlan[] {
  return provisioning.steps.flatMap((step) => planStep(provisioning, step, node, record) ?? []);
}

/** Null if the step does not concern the node. */
export function planStep(
  provisioning: Provisioning,
  step: ProvisionStep,
  node: NodeName,
  record: Recorded,
): NodeStepPlan | null {
  const { name, rerun, action } = step;
  const digest = step.digests.get(node);
  if (digest === undefined) return null;
  const result = findResult(provisioning, step, node, record?.provisioning);
  const status = statusOf(step, digest, result, record);
  if (digest === noSettings && (status === 'pending' || status === 'done')) return null;
  if (step.manual === true) return { name, digest, status, willRun: false, manual: true };
  const plan = {
    name,
    digest,
    status,
    ...(action.kind === 'packages' && { packages: packageChanges(digest, result) }),
  };
  if (status === 'unknown') return { ...plan, willRun: isBuiltInStep(name) };
  const isRepeated = rerun === 'always' || (rerun === 'changed' && status === 'changed');
  return { ...plan, willRun: isRepeated || (status !== 'done' && status !== 'changed') };
}

function statusOf(
  { name, action, legacyDigest, fileProblem }: ProvisionStep,
  digest: string,
  result: StepResult | undefined,
  record: Recorded,
): StepStatus {
  if (record?.provisioning?.attempt?.step === name) return 'running';
  // Other steps leave a mark in their guest, which replaces a lost record.
  if (result === undefined)
    return record?.provisioning?.isIncomplete === true && action.kind === 'playbook' ? 'unknown' : 'pending';
  const isEdited = fileProblem === undefined && result.digest !== digest && result.digest !== legacyDigest;
  return result.status === 'done' && isEdited ? 'changed' : result.status;
}

/** Omits a step that has left the manifest, or is running again. */
export function failedStepNames({ results, attempt }: NodeProvisioning = { results: [] }): readonly string[] {
  const failed = results.filter(({ status, latestDigest }) => status === 'failed' && latestDigest !== null);
  return failed.map(({ step }) => step).filter((step) => step !== attempt?.step);
}

/** True if the node lacks a step. Neither a manual step nor a step with `rerun: always` that has succeeded is drift. */
export function hasOpenSteps(steps: readonly NodeStepPlan[]): boolean {
  return steps.some(({ status, willRun, manual }) =>
    status === 'unknown' ? manual !== true : willRun && status !== 'done',
  );
}

export function describeStep({ name, summary, action, rerun, serial, manual }: ProvisionStep): StepDescription {
  const runsOn = action.kind === 'playbook' ? action.runOn : 'nodes';
  return { name, command: summary, runsOn, rerun, ...(serial && { serial }), ...(manual && { manual }) };
}
