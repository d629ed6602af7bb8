// `unprotect`: removes `vm_protect` from the state, for a lab to which no manifest can or should be applied.
import type { Instant, NodeName } from '../../../core/base/primitives.ts';
import { markNothingChanged } from '../../../core/errors/catalog.ts';
import { ok, type Result } from '../../../core/errors/result.ts';
import { selectNodes } from '../../../core/plan/desired.ts';
import { type LabState, recordEvent } from '../../../core/state/model.ts';
import { withLock } from '../../runtime/lock.ts';
import { guardDiscarded, requireState } from '../../runtime/mutation.ts';
import type { EnginePorts, StateRequest } from '../../runtime/ports.ts';

/** Returns the selected nodes that were protected. */
export async function unprotect(
  ports: EnginePorts,
  { scope, signal }: Pick<StateRequest, 'scope' | 'signal'>,
): Promise<Result<{ readonly unprotected: readonly NodeName[] }>> {
  const command = 'unprotect';
  const state = await requireState(ports, command);
  if (!state.ok) return state;
  const selected = selectNodes(scope, { nodes: Object.values(state.value.nodes), skipped: [] });
  if (!selected.ok) return markNothingChanged(selected);
  return withLock(ports, { command, signal }, async (session) => {
    const { nodes, lab } = session.state;
    const names = selected.value ?? Object.values(nodes).map(({ name }) => name);
    const unprotected = names.filter((name) => lab?.applied[name]?.protect === true);
    const instances = unprotected.flatMap((name) => nodes[name]?.uuid ?? []);
    const allowed = await guardDiscarded(ports, session.state, instances);
    if (!allowed.ok) return allowed;
    const at = ports.clock.now();
    const committed = await session.commit((current) =>
      unprotected.reduce((next, node) => removeProtection(next, node, at), current),
    );
    return committed.ok ? ok({ unprotected }) : committed;
  });
}

function removeProtection(state: LabState, node: NodeName, at: Instant): LabState {
  const { lab } = state;
  const applied = lab?.applied[node];
  if (lab === null || applied === undefined) return state;
  const changed = { ...state, lab: { ...lab, applied: { ...lab.applied, [node]: { ...applied, protect: false } } } };
  const kind = 'node.unprotected';
  const key = `${state.version}/${node}/${kind}`;
  return recordEvent(changed, { key, at, kind, node, operationId: null, text: 'protection removed' });
}
