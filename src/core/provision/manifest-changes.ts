// Keeps the recorded results of steps attached to their steps as the manifest changes.
import type { NodeName } from '../base/primitives.ts';
import { canonicalJson } from '../spec/spec.ts';
import type { LabState } from '../state/model.ts';
import { updateNode } from '../state/nodes.ts';
import { withProvisioning } from '../state/provisioning.ts';
import type { SavedNode } from '../state/saved-vm.ts';
import type { NodeProvisioning, StepResult } from '../state/step-records.ts';
import { isBuiltInStep, type Provisioning } from './model.ts';
import type { Selection } from './progress.ts';
import { matchResults } from './results.ts';

/**
 * Records renames, edits and removals, so that the next manifest is compared with this one. That includes the results in
 * snapshots, which a restore or a copy brings back. Returns `state` itself if nothing has changed.
 */
export function recordManifestChanges(state: LabState, selection: Selection): LabState {
  let next = followInSnapshots(state, selection);
  for (const node of selection.nodes) {
    const before = state.nodes[node]?.provisioning;
    if (before === undefined) continue;
    const after = followManifest(selection.provisioning, node, before);
    if (canonicalJson(after) !== canonicalJson(before))
      next = updateNode(node, (record) => withProvisioning(record, after))(next);
  }
  return next;
}

function followInSnapshots(state: LabState, { provisioning, nodes }: Selection): LabState {
  const { lab } = state;
  if (lab?.snapshots === undefined) return state;
  const follow = (saved: SavedNode): SavedNode => {
    const record = state.nodes[saved.name];
    if (saved.provisioning === undefined || record?.uuid !== saved.uuid || !nodes.includes(saved.name)) return saved;
    return { ...saved, provisioning: followManifest(provisioning, saved.name, saved.provisioning) };
  };
  const snapshots = lab.snapshots.map((snapshot) => ({ ...snapshot, nodes: snapshot.nodes.map(follow) }));
  return canonicalJson(snapshots) === canonicalJson(lab.snapshots) ? state : { ...state, lab: { ...lab, snapshots } };
}

function followManifest(provisioning: Provisioning, node: NodeName, recorded: NodeProvisioning): NodeProvisioning {
  const matches = matchResults(provisioning, node, recorded.results);
  const results = recorded.results.flatMap((result): readonly StepResult[] => {
    const { latestDigest: _, ...ran } = result;
    const successors = provisioning.steps.flatMap(({ name, digests, legacyDigest }) => {
      const digest = digests.get(node);
      if (digest === undefined || matches.get(name) !== result) return [];
      // From now on, a change of mode counts as an edit.
      if (ran.digest === legacyDigest) return [{ ...ran, step: name, digest }];
      return [{ ...ran, step: name, ...(digest !== ran.digest && { latestDigest: digest }) }];
    });
    if (successors.length > 0) return successors;
    return isHiddenFrom(provisioning, node, result.step) ? [] : [{ ...ran, latestDigest: null }];
  });
  const { isIncomplete: _, ...complete } = recorded;
  return { ...(coversEveryStep(provisioning, node, results) ? complete : recorded), results };
}

/**
 * A hidden node keeps no result of a playbook step, so the step is pending once the node is visible. Paddock 0.8 recorded
 * such results although no play ran on the node.
 */
function isHiddenFrom({ nodes, steps }: Provisioning, node: NodeName, step: string): boolean {
  return (
    nodes.some(({ name, isHidden }) => name === node && isHidden) &&
    steps.some(({ name, action }) => name === step && action.kind === 'playbook')
  );
}

/** Once that holds, a rebuilt state has caught up, and a step without a result is new. */
function coversEveryStep({ steps }: Provisioning, node: NodeName, results: readonly StepResult[]): boolean {
  const own = steps.filter(({ name, digests, manual }) => !isBuiltInStep(name) && manual !== true && digests.has(node));
  return own.length > 0 && own.every(({ name }) => results.some(({ step }) => step === name));
}
