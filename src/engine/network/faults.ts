// Injects and heals network faults. A fault is committed first, and the switch's configuration follows from the state.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, type Failed, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { networkMembers, selectNetwork } from '../../core/network/networks.ts';
import { selectNodes } from '../../core/plan/desired.ts';
import { inventoryNetwork } from '../../core/spec/nics.ts';
import type { LabState } from '../../core/state/model.ts';
import {
  addFault,
  faultNodes,
  healFaults,
  maxDelayMs,
  type NetworkFault,
  updateFaults,
} from '../../core/state/network-faults.ts';
import { switchConfig } from '../inspect/network.ts';
import { withLock } from '../runtime/lock.ts';
import { verifyState } from '../runtime/mutation.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { restoreService } from '../runtime/service-repair.ts';

/** Without `network`, the change affects all networks. */
export type FaultChange = { readonly network?: string | null } & (
  | {
      readonly kind: 'partition';
      readonly nodes: readonly string[];
      readonly linkDown: boolean;
      /** Null separates the nodes from all others. */
      readonly from: readonly string[] | null;
      readonly oneWay: boolean;
    }
  | {
      readonly kind: 'delay';
      readonly nodes: readonly string[];
      readonly delayMs: number;
      readonly lossPercent: number;
    }
  /** Null heals every node. */
  | { readonly kind: 'heal'; readonly nodes: readonly string[] | null }
);

/**
 * Waits until the switch has applied the change, and returns all active faults. A fault is recorded before it takes
 * effect and until it has been removed, so `status` lists it after any interruption.
 */
export async function changeFaults(
  ports: EnginePorts,
  change: FaultChange,
  signal: AbortSignal,
): Promise<Result<{ readonly faults: readonly NetworkFault[] }>> {
  const state = await verifyState(ports, await ports.store.read());
  const reviewed = state.ok ? planFaults(ports, state.value, change) : state;
  if (!reviewed.ok) return markNothingChanged(reviewed);
  return withLock(ports, { command: `network ${change.kind}`, signal }, async (session) => {
    const faults = planFaults(ports, session.state, change);
    if (!faults.ok) return markNothingChanged(faults);
    const restored = await restoreService(ports, session);
    if (!restored.ok) return restored;
    // Only a change that involves a carrier fails when a VM does not answer.
    const involved = [...(session.state.lab?.networkFaults ?? []), ...faults.value];
    const purpose = involved.some((fault) => 'linkDown' in fault) ? 'carrier' : undefined;
    const update = (labState: LabState): LabState => ({
      ...labState,
      lab: labState.lab && updateFaults(labState.lab, () => faults.value),
    });
    const commit = (): Promise<Result<unknown>> => session.commit(update);
    const apply = (): Promise<Result<void>> =>
      ports.labSwitch.connect(session, switchConfig(ports, update(session.state)), purpose);
    for (const step of isRemoval(change) ? [apply, commit] : [commit, apply]) {
      const done = await step();
      if (!done.ok) return done;
    }
    return ok({ faults: faults.value });
  });
}

function isRemoval(change: FaultChange): boolean {
  return change.kind === 'heal' || (change.kind === 'delay' && change.delayMs === 0 && change.lossPercent === 0);
}

function planFaults(ports: EnginePorts, state: LabState | null, change: FaultChange): Result<readonly NetworkFault[]> {
  const lab = state?.lab ?? null;
  if (state === null || lab === null) return fail(failure('no_deployment', { command: `network ${change.kind}` }));
  const existing = Object.values(state.nodes).filter(({ phase }) => phase !== 'destroyed');
  const selected = selectNodes(change.nodes, { nodes: existing, skipped: [] });
  if (!selected.ok) return selected;
  const faults = lab.networkFaults ?? [];
  const members = networkMembers(state);
  // A fault outlasts the last NIC on its network, and can still be healed.
  const former = change.kind === 'heal' ? faults.flatMap(({ network }) => network ?? []) : [];
  const known = [...new Set([...members.keys(), ...former])];
  const named = typeof change.network === 'string' ? selectNetwork(change.network, known) : ok(undefined);
  if (!named.ok) return named;
  const network = named.value;
  const names = selected.value ?? faults.flatMap(faultNodes);
  if (change.kind === 'heal') return ok(healFaults(faults, { nodes: names, network }, members));
  if (lab.runtime.network === 'bridge' && (network ?? inventoryNetwork) === inventoryNetwork)
    return fail(failure('faults_need_switch', {}));
  const attached = members.get(network ?? inventoryNetwork) ?? [];
  const where = network === undefined ? 'the lab' : `network ${network}`;
  // A group may have members that are not on the network.
  const nodes = names.filter((node) => attached.includes(node));
  const notAttached = (given: readonly string[]): Failed =>
    usageError(`${given.join(', ')}: no NIC on ${where}, which has ${attached.join(', ')}`);
  if (nodes.length === 0) return notAttached(names);
  const scope = network === undefined ? {} : { network };
  if (change.kind === 'partition' && change.from !== null) {
    const peers = selectNodes(change.from, { nodes: existing, skipped: [] });
    if (!peers.ok) return peers;
    const from = (peers.value ?? []).filter((node) => attached.includes(node));
    if (from.length === 0) return notAttached(change.from);
    if (new Set([...nodes, ...from]).size === 1)
      return usageError(`${nodes.join(', ')} cannot be cut off from itself; name another node of ${where} in --from`);
    return ok(
      addFault(faults, { kind: 'partition', nodes, ...scope, from, ...(change.oneWay && { oneWay: true }) }, members),
    );
  }
  if (change.kind === 'partition') {
    // Links that are down also separate the named nodes from each other, so these may be all nodes.
    if (change.linkDown) return ok(addFault(faults, { kind: 'partition', nodes, ...scope, linkDown: true }, members));
    const hasHost = lab.hostLink === true && (network ?? inventoryNetwork) === inventoryNetwork;
    return nodes.length === attached.length && !hasHost
      ? usageError(`the partition contains every node of ${where}; name only the nodes to cut off`)
      : ok(addFault(faults, { kind: 'partition', nodes, ...scope }, members));
  }
  const { delayMs, lossPercent } = change;
  if (!Number.isInteger(delayMs) || delayMs < 0 || delayMs > maxDelayMs)
    return usageError(`delay ${delayMs}ms: expected whole milliseconds from 0 to ${maxDelayMs}`);
  if (!(lossPercent >= 0 && lossPercent <= 100)) return usageError(`loss ${lossPercent}%: expected 0% to 100%`);
  const delays = nodes.map((node): NetworkFault => ({ kind: 'delay', node, delayMs, lossPercent, ...scope }));
  return ok(delays.reduce((all, delay) => addFault(all, delay, members), faults));
}
