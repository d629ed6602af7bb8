// Matches the recorded results of a node with the steps of a manifest, which may have renamed or edited them.
import type { NodeName } from '../base/primitives.ts';
import type { NodeProvisioning, StepResult } from '../state/step-records.ts';
import { isBuiltInStep, type Provisioning, type ProvisionStep } from './model.ts';

export function findResult(
  provisioning: Provisioning,
  step: ProvisionStep,
  node: NodeName,
  { results }: NodeProvisioning = { results: [] },
): StepResult | undefined {
  return findUnchanged(step, node, results) ?? matchResults(provisioning, node, results).get(step.name);
}

/**
 * Returns the results by the current names of their steps. Contents count before names, so a renamed step keeps its
 * result even if another step takes its old name.
 */
export function matchResults(
  provisioning: Provisioning,
  node: NodeName,
  results: readonly StepResult[],
): ReadonlyMap<string, StepResult> {
  const steps = provisioning.steps.filter(({ digests }) => digests.has(node));
  const matches = new Map<string, StepResult>();
  const free = new Set(results);
  const match = (find: (step: ProvisionStep) => StepResult | undefined): void => {
    for (const step of steps) {
      const result = matches.has(step.name) ? undefined : find(step);
      if (result === undefined) continue;
      matches.set(step.name, result);
      free.delete(result);
    }
  };
  const ownerOf = (result: StepResult): ProvisionStep | undefined =>
    provisioning.steps.find(({ name }) => name === result.step);
  const isRenamed = (result: StepResult, step: ProvisionStep): boolean =>
    !isBuiltInStep(step.name) &&
    result.latestDigest !== null &&
    hasContents(result, step, node) &&
    ownerOf(result)?.digests.has(node) !== false;

  match((step) => findUnchanged(step, node, results));
  match((step) => {
    // The edit of a step that asks to be repeated must not pass for a rename.
    if (step.rerun !== 'never' && findByName(step, results) !== undefined) return undefined;
    return [...free].find((result) => isRenamed(result, step));
  });
  match((step) => {
    const edited = findByName(step, results);
    if (edited !== undefined) return free.has(edited) ? edited : undefined;
    // Several identical steps can replace one.
    return results.find((result) => ownerOf(result) === undefined && isRenamed(result, step));
  });
  return matches;
}

function findUnchanged(step: ProvisionStep, node: NodeName, results: readonly StepResult[]): StepResult | undefined {
  return results.find((result) => result.step === step.name && hasContents(result, step, node));
}

/** A removed step keeps its result, so a name that another step has taken can have two. */
function findByName({ name }: ProvisionStep, results: readonly StepResult[]): StepResult | undefined {
  const named = results.filter(({ step }) => step === name);
  return named.find(({ latestDigest }) => latestDigest !== null) ?? named[0];
}

function hasContents(
  { digest: ran, latestDigest }: StepResult,
  { digests, legacyDigest }: ProvisionStep,
  node: NodeName,
): boolean {
  return [digests.get(node), legacyDigest].some(
    (digest) => digest !== undefined && (digest === ran || digest === latestDigest),
  );
}
