// `unprotect`: removes `vm_protect` from the state, for a lab to which no manifest can or should be applied.
// With `--disk`, it ends the persistence of a disk, which a manifest edit alone must never do.
import type { Instant, NodeName, Sha256 } from '../../core/base/primitives.ts';
import { confirmedCommandLine } from '../../core/commands/lines.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { selectNodes } from '../../core/plan/desired.ts';
import { hashSpec, type NodeSpec } from '../../core/spec/spec.ts';
import { persistentDisks } from '../../core/state/disks.ts';
import { type LabState, type NodeRecord, recordEvent, type RetainedDisk } from '../../core/state/model.ts';
import { updateNode } from '../../core/state/nodes.ts';
import { withOutputs } from '../../core/state/resources.ts';
import { requireConfirmation } from '../../engine/runtime/confirmation.ts';
import { withLock } from '../../engine/runtime/lock.ts';
import { requireState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts, StateRequest } from '../../engine/runtime/ports.ts';

const command = 'unprotect';

/** Returns the selected nodes that were protected. */
export async function unprotect(
  ports: EnginePorts,
  { scope, signal, protectedNodes = [] }: Pick<StateRequest, 'scope' | 'signal' | 'protectedNodes'>,
): Promise<Result<{ readonly unprotected: readonly NodeName[] }>> {
  const state = await requireState(ports, command);
  if (!state.ok) return state;
  const selected = selectNodes(scope, { nodes: Object.values(state.value.nodes), skipped: [] });
  if (!selected.ok) return markNothingChanged(selected);
  return withLock(ports, { command, signal }, async (session) => {
    const { nodes, lab } = session.state;
    const names = selected.value ?? Object.values(nodes).map(({ name }) => name);
    const unprotected = names.filter(
      (name) =>
        lab?.applied[name]?.protect === true || protectedNodes.includes(name) || lab?.applied[name]?.spec.checkouts,
    );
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
  // The event also tells `destroy` and `purge` to disregard the manifest's `vm_protect`.
  const kind = 'node.unprotected';
  const key = `${state.version}/${node}/${kind}`;
  const giveUpWork = (record: NodeRecord): NodeRecord =>
    record.spec.checkouts ? { ...record, vm: withOutputs(record.vm, { workUnprotected: true }) } : record;
  return recordEvent(updateNode(node, giveUpWork)(changed), {
    key,
    at,
    kind,
    node,
    operationId: null,
    text: 'protection removed',
  });
}

/** Returns the node if its disk was persistent. */
export async function unprotectDisk(
  ports: EnginePorts,
  { scope, path, yes, signal }: Pick<StateRequest, 'scope' | 'yes' | 'signal'> & { readonly path: string },
): Promise<Result<{ readonly unprotected: readonly NodeName[] }>> {
  const state = await requireState(ports, command);
  if (!state.ok) return state;
  const found = findPersistentDisk(state.value, scope, path);
  if (!found.ok) return found;
  if (found.value === null) return ok({ unprotected: [] });
  const { node, diskUuid } = found.value;
  const lines = [
    `disk ${path} of ${node} keeps its data now, but the next recreate or destroy will delete it, unless the manifest has persistent: true`,
  ];
  const nonInteractiveCommand = confirmedCommandLine(command, { scope, disk: path });
  const question = { command, lines, expected: node, nonInteractiveCommand };
  const confirmed = yes ? ok(undefined) : await requireConfirmation(ports, question);
  if (!confirmed.ok) return confirmed;
  return withLock(ports, { command, signal }, async (session) => {
    const current = findPersistentDisk(session.state, scope, path);
    if (!current.ok) return current;
    const disk = current.value;
    if (disk?.diskUuid !== diskUuid)
      return usageError(`another command has changed disk ${path} of ${node}. Try again`);
    const committed = await session.commit((latest) => removePersistence(latest, disk, ports.identifiers.sha256));
    return committed.ok ? ok({ unprotected: [node] }) : committed;
  });
}

/** Null if the disk is not persistent. */
function findPersistentDisk(state: LabState, scope: StateRequest['scope'], path: string): Result<RetainedDisk | null> {
  const nodes = Object.values(state.nodes).filter(({ phase }) => phase !== 'destroyed');
  const selected = selectNodes(scope, { nodes, skipped: [] });
  if (!selected.ok) return selected;
  const [record, ...others] = nodes.filter(({ name }) => selected.value?.includes(name));
  if (record === undefined || others.length > 0) return usageError('unprotect --disk needs exactly one node');
  const { name: node, phase, spec } = record;
  const known = spec.disks.map((disk) => disk.path);
  if (!known.includes(path)) return fail(failure('unknown_disk', { node, path, known }));
  // The rollback or the cleanup of an unfinished change spares only persistent disks.
  if (phase !== 'committed' || state.replacements[node] !== undefined || state.operation !== null) {
    const problem = `an earlier command has not finished. Run up in this lab with persistent: true for disk ${path} of ${node} first`;
    return usageError(problem);
  }
  return ok(persistentDisks(record).find((each) => each.path === path) ?? null);
}

function removePersistence(state: LabState, { node, disk }: RetainedDisk, sha256: Sha256): LabState {
  const { lab } = state;
  const applied = lab?.applied[node];
  if (lab === null || applied === undefined) return state;
  const clear = (spec: NodeSpec): NodeSpec => ({
    ...spec,
    disks: spec.disks.map((each) => (each.id === disk ? { ...each, persistent: false } : each)),
  });
  const next = updateNode(node, (record) => ({
    ...record,
    spec: clear(record.spec),
    disks: record.disks.map((each) => (each.disk === disk ? withOutputs(each, { reattached: false }) : each)),
  }))(state);
  const spec = clear(applied.spec);
  const specHash = hashSpec({ envelope: lab.envelope, node: spec }, sha256);
  return { ...next, lab: { ...lab, applied: { ...lab.applied, [node]: { ...applied, spec, specHash } } } };
}
