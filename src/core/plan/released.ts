// Derives the published outcome of a node. Programs and plan hashes rely on it, so it does not follow a gentler action.
import { findBlockers } from './blockers.ts';
import { changeRules } from './changes.ts';
import { type EffectContext, predictEffects } from './effects.ts';
import type { NodeDiff, Outcome, PlanNode, ReleasedView } from './model.ts';

type PlannedAction = NodeDiff & Pick<PlanNode, 'action' | 'actionEffects' | 'blockers'>;

export function releasedView(node: PlannedAction, context: EffectContext): ReleasedView {
  const changes = node.changes.map(({ kind, path, from, to }) => ({ path, from, to, needs: changeRules[kind].needs }));
  const outcome = classify(node, changes);
  if (node.action !== 'reload') return { outcome, changes, effects: node.actionEffects, obstacles: node.blockers };
  const action = outcome === 'resize' || outcome === 'recreate' ? outcome : 'update';
  const { starts, restarts } = node.actionEffects;
  const effects = { ...predictEffects(action, node, context), starts, restarts };
  return { outcome, changes, effects, obstacles: findBlockers(action, node, context.state) };
}

function classify(
  { action, committed, desired, isOutdated }: PlannedAction,
  changes: ReleasedView['changes'],
): Outcome {
  if (action === 'create') return 'create';
  if (desired === null) return 'missing';
  if (isOutdated) return 'envelope-drift';
  if (committed?.phase === 'destroying' || changes.some(({ needs }) => needs === 'recreate')) return 'recreate';
  if (changes.some(({ needs }) => needs === 'resize')) return 'resize';
  return action === 'destroy' ? 'recreate' : 'unchanged';
}
