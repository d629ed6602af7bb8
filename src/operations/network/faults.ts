// Injects network faults and repairs the switch. The switch's configuration is derived from the state, so after an
// interruption it only has to be applied again.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, type Failed, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { networkMembers, selectNetwork } from '../../core/network/networks.ts';
import { selectNodes } from '../../core/plan/desired.ts';
import type { NodeReport, OperationReport } from '../../core/report/reports.ts';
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
import { warning } from '../../core/warnings/catalog.ts';
import { checkTransport, switchConfig } from '../../engine/inspect/network.ts';
import { type LockRequest, withLock } from '../../engine/runtime/lock.ts';
import { verifyState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import { requireService, resetLostConnections, restoreService } from '../../engine/runtime/service-repair.ts';
import type { SwitchObservation } from '../../ports/network.ts';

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
  const reachable = checkTransport(ports, existing);
  if (!reachable.ok) return reachable;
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

/**
 * Runs a command that leaves nodes running, and adds repairs of the switch to its report. The first repair precedes the
 * command, because a VM that is blocked on a hung switch does not answer probes. Locks only if a repair is needed.
 */
export async function withSwitchRepair(
  ports: EnginePorts,
  request: LockRequest,
  run: () => Promise<Result<OperationReport>>,
): Promise<Result<OperationReport>> {
  const before = await repairSwitch(ports, request);
  if (!before.ok) return before;
  const result = await run();
  if (!result.ok || request.signal.aborted) return result;
  const report = result.value;
  const after = report.operationId === null ? before : await repairSwitch(ports, request);
  if (!after.ok) {
    const failures = after.failures.map((each) => ({ node: null, stage: 'network' as const, failure: each }));
    const status = report.status === 'complete' ? 'partial' : report.status;
    return ok({ ...report, status, failures: [...report.failures, ...failures] });
  }
  if (after.value.lacksHost)
    ports.events.emit({ kind: 'warning', node: null, warning: warning('host_not_connected', {}) });
  const broken = new Set([...before.value.broken, ...after.value.broken]);
  const hadNoGateway = new Set([...before.value.hadNoGateway, ...after.value.hadNoGateway]);
  const nodes = report.nodes.map((node): NodeReport => {
    if (!broken.has(node.name))
      return hadNoGateway.has(node.name) ? { ...node, repairs: [...node.repairs, 'reconnected to the gateway'] } : node;
    return after.value.remaining.includes(node.name)
      ? { ...node, warnings: [...node.warnings, warning('switch_not_connected', { node: node.name })] }
      : { ...node, repairs: [...node.repairs, 'reconnected to the network switch'] };
  });
  return ok({ ...report, nodes });
}

/** The nodes without a working link before and after a repair. */
interface Repair {
  readonly broken: readonly string[];
  readonly remaining: readonly string[];
  readonly hadNoGateway: readonly string[];
  /** The host should be connected, and still is not. */
  readonly lacksHost: boolean;
}

export async function repairSwitch(ports: EnginePorts, request: LockRequest): Promise<Result<Repair>> {
  const state = await readState(ports);
  const before = await inspectSwitch(ports, state);
  const served =
    state === null ? ok(undefined) : await requireService(ports, state, { ...request, outdated: 'replace' });
  if (!served.ok) return served;
  const broken = before?.pending ?? [];
  const hadNoGateway = before?.gateway?.connected === false ? before.gateway.nodes : [];
  if (broken.length + hadNoGateway.length === 0 && before?.hostConnected !== false && !before?.isStale)
    return ok({ broken, hadNoGateway, remaining: [], lacksHost: false });
  const connected = await withLock(ports, request, async (session) => {
    const done = await ports.labSwitch.connect(session, switchConfig(ports, session.state), 'gateway');
    // A new service has done that already.
    const affected = before?.state === 'running' ? hadNoGateway.flatMap((name) => session.state.nodes[name] ?? []) : [];
    if (done.ok) await resetLostConnections(ports, session, affected);
    return done;
  });
  if (!connected.ok) return connected;
  const after = await inspectSwitch(ports, await readState(ports));
  return ok({ broken, hadNoGateway, remaining: after?.pending ?? [], lacksHost: after?.hostConnected === false });
}

async function readState({ store }: EnginePorts): Promise<LabState | null> {
  const state = await store.read();
  return state.ok ? state.value : null;
}

async function inspectSwitch(ports: EnginePorts, state: LabState | null): Promise<SwitchObservation | null> {
  if (state === null) return null;
  const config = switchConfig(ports, state);
  // A command that holds the lock may be about to connect its own nodes.
  return ports.labSwitch.inspect({ ...config, members: config.members.filter(({ isStarting }) => !isStarting) });
}
