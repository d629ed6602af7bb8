// Starts the lab's service again if it has ended, and gives it everything that the running nodes had. The state has all of that.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { listConnectionsCommand, parseConnections } from '../../core/guest/listeners.ts';
import { findMonitorProblem } from '../../core/recovery/evidence.ts';
import { hasWatcher } from '../../core/shares/watch.ts';
import { isFiltered } from '../../core/spec/nics.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { classifyFence, holdsFence } from '../../core/state/operations.ts';
import { isParked, recordedPower } from '../../core/state/power.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { askGuest } from '../inspect/ask-guest.ts';
import { forwardWarnings, recordedForwards } from '../inspect/forwards.ts';
import { requireOwnProcesses, requiresStop, switchConfig } from '../inspect/network.ts';
import { awaitAutoPorts, reportMovedPorts, startWatchers, warnAboutService } from '../shares/watchers.ts';
import { guestTarget, macOf, vmTarget } from './context.ts';
import { type LockRequest, withLock } from './lock.ts';
import type { EnginePorts } from './ports.ts';
import type { StateSession } from './state-session.ts';

const listingTimeoutMs = 10_000;

/** A repair changes no state. */
type HeldLock = Pick<StateSession, 'state' | 'stillOwned'>;

/**
 * Call it before asking a guest, with or without the lock. It does not wait for another command, which repairs the service
 * before its operation opens. A failure only warns.
 */
export async function reviveService(ports: EnginePorts, signal: AbortSignal): Promise<void> {
  const read = await ports.store.read();
  if (!read.ok || read.value === null) return;
  const state = read.value;
  const lock = classifyFence(state.fence, (owner) => ports.processes.checkLiveness(owner));
  if (lock.kind === 'free') warnAboutService(ports, await requireService(ports, state, { command: 'service', signal }));
  if (lock.kind !== 'held' || lock.owner.identity.pid !== ports.processes.self().pid) return;
  const stillOwned = async (): Promise<Result<void>> => {
    const current = await ports.store.read();
    if (!current.ok) return current;
    const isOwned = current.value !== null && holdsFence(current.value, lock.owner.token);
    return isOwned ? ok(undefined) : fail(failure('fenced', { epoch: current.value?.fence.epoch ?? 0 }));
  };
  warnAboutService(ports, await restoreOwnService(ports, state, () => restoreService(ports, { state, stillOwned })));
}

/**
 * For a command that changes nothing, and takes the lock only if the service needs a repair. It fails with a service of
 * another build, which may carry the user's sessions.
 */
export function requireService(ports: EnginePorts, state: LabState, request: LockRequest): Promise<Result<void>> {
  return restoreOwnService(ports, state, () => withLock(ports, request, (session) => restoreService(ports, session)));
}

/** Like `requireService`, for a command that changes the lab. It replaces a service of another build. */
export async function repairService(ports: EnginePorts, state: LabState, request: LockRequest): Promise<Result<void>> {
  const required = await requireService(ports, state, request);
  if (required.ok || required.failures.every(({ reason }) => reason !== 'service_outdated')) return required;
  return withLock(ports, request, (session) => restoreService(ports, session));
}

async function restoreOwnService(
  ports: EnginePorts,
  state: LabState,
  restore: () => Promise<Result<void>>,
): Promise<Result<void>> {
  const lapse = await findLapse(ports, state);
  if (!lapse.ok) return lapse;
  // An open operation starts what its own nodes need.
  const isDue = lapse.value === 'ended' || (lapse.value === 'incomplete' && state.operation?.status !== 'open');
  return isDue ? restore() : ok(undefined);
}

/**
 * Does nothing if the service is complete, and replaces one of another build. A node that cannot be served only gets a
 * warning, so that it can still be stopped.
 */
export async function restoreService(ports: EnginePorts, session: HeldLock): Promise<Result<void>> {
  const { state } = session;
  const lapse = await findLapse(ports, state);
  if (lapse.ok && lapse.value === null) return ok(undefined);
  if (!lapse.ok && requiresStop(lapse)) return lapse;
  const startedAt = ports.clock.now();
  const started = await ports.labService.start(session);
  if (!started.ok) return started;
  if (started.value) ports.events.emit({ kind: 'warning', node: null, warning: warning('relay_replaced', {}) });
  // `withSwitchRepair` reports a switch that does not work.
  await ports.labSwitch.connect(session, switchConfig(ports, session.state));
  const records = await reachableNodes(ports, runningNodes(ports, state));
  await Promise.all(records.map((record) => restoreForwards(ports, session, record)));
  await startWatchers(ports, state, session);
  if (started.value)
    await Promise.all([resetLostConnections(ports, session, records), awaitAutoPorts(ports, state, records)]);
  await reportMovedPorts(ports, state, startedAt);
  return ok(undefined);
}

async function restoreForwards(ports: EnginePorts, session: HeldLock, record: NodeRecord): Promise<void> {
  const wanted = recordedForwards(ports, session.state, record);
  if (wanted === null || (await forwardWarnings(ports, record)).length === 0) return;
  await ports.hypervisor.forwardPorts(session, vmTarget(ports.layout, record), wanted);
  for (const each of await forwardWarnings(ports, record))
    ports.events.emit({ kind: 'warning', node: record.name, warning: each });
}

/** A new gateway does not know the guests' connections, and a program that only reads would wait for its own timeout. */
export async function resetLostConnections(
  ports: EnginePorts,
  session: HeldLock,
  records: readonly NodeRecord[],
): Promise<void> {
  const reset = async (record: NodeRecord): Promise<void> => {
    const target = guestTarget(record, 'login');
    if (!target.ok || !isFiltered(record.spec, record.labSettings.runtime)) return;
    const question = { command: listConnectionsCommand, isInternal: true, timeoutMs: listingTimeoutMs } as const;
    const connections = parseConnections((await askGuest(ports, target.value, question)).stdout);
    const mac = macOf({ ports, session }, record, 'private');
    await ports.labSwitch.probe({ vm: vmTarget(ports.layout, record), mac, connections });
  };
  await Promise.all(records.map(reset));
}

/**
 * Null if the running nodes have all that they need from the service, or if nothing can reach them. Fails like
 * `requireOwnProcesses`.
 */
async function findLapse(ports: EnginePorts, state: LabState): Promise<Result<'ended' | 'incomplete' | null>> {
  const running = runningNodes(ports, state);
  if (running.length === 0) return ok(null);
  const service = await ports.labService.inspect();
  const own = requireOwnProcesses(ports, running, service);
  if (!own.ok) return own;
  const served = service.state === 'running' ? service : null;
  const lacksPart = async (record: NodeRecord): Promise<boolean> => {
    const usesSwitch = record.labSettings.runtime.network !== 'bridge';
    if (service.state === 'unresponsive' || (served === null && usesSwitch)) return true;
    if (hasWatcher(state, record) && served?.watched.includes(record.uuid) !== true) return true;
    return served?.relayed.includes(record.uuid) !== true && (await forwardWarnings(ports, record)).length > 0;
  };
  const lacking = await Promise.all(running.map(lacksPart));
  const unserved = running.filter((_, index) => lacking[index]);
  if ((await reachableNodes(ports, unserved)).length === 0) return ok(null);
  return ok(service.state === 'running' ? 'incomplete' : 'ended');
}

function runningNodes({ processes }: EnginePorts, { nodes }: LabState): readonly NodeRecord[] {
  return Object.values(nodes).filter(
    (record) =>
      recordedPower(record) === 'running' &&
      !isParked(record) &&
      record.process !== null &&
      processes.checkLiveness(record.process) === 'alive',
  );
}

/** No service can serve a VM whose monitors are gone, as after the lab directory was moved. */
async function reachableNodes(ports: EnginePorts, records: readonly NodeRecord[]): Promise<readonly NodeRecord[]> {
  const evidence = await Promise.all(records.map((record) => ports.hypervisor.observe(vmTarget(ports.layout, record))));
  return records.filter(
    (_, index) => evidence[index] !== undefined && findMonitorProblem(evidence[index])?.isGone !== true,
  );
}
