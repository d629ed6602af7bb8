// Keeps a watcher running for each running node that needs one, and keeps it out of the way of operations.
import type { ActionKind } from '../../core/plan/actions.ts';
import { hasWatchedShares, hasWatcher } from '../../core/shares/watch.ts';
import { hasAutoPorts } from '../../core/spec/sessions.ts';
import type { LabState, NodeRecord, Operation } from '../../core/state/model.ts';
import type { LockCheck } from '../../core/state/permits.ts';
import { isParked, recordedPower } from '../../core/state/power.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { WatcherConfig } from '../../ports/shares.ts';
import { serviceLogin } from '../inspect/forwards.ts';
import { hostKeyEntries } from '../inspect/guests.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { upkeepConfig } from './upkeep.ts';

const portsTimeoutMs = 20_000;

/** These steps save or end a guest's memory, or continue a guest whose clock the user may want to keep. */
const stepsNeedingHold: ReadonlySet<ActionKind> = new Set([
  'start_vm',
  'stop_vm',
  'suspend_vm',
  'park_vm',
  'unmount_shares',
  'pause_vm',
]);

/** Call this before the first step. `startWatchers` ends the hold. */
export async function holdWatchers(ports: EnginePorts, state: LabState, { steps }: Operation): Promise<void> {
  const records = watchingNodes(state).filter(({ name }) =>
    steps.some(({ action }) => action.node === name && stepsNeedingHold.has(action.kind)),
  );
  await Promise.all(records.map((record) => ports.shareWatchers.hold(vmTarget(ports.layout, record))));
}

/**
 * Starts the missing watchers, and gives the others their current settings. A failure only warns.
 * Without the lock, the service must be running.
 */
export async function startWatchers(ports: EnginePorts, state: LabState, lock?: LockCheck): Promise<void> {
  const nodes = watchingNodes(state).flatMap((record) => {
    const config = watcherConfig(ports, state, record);
    return config === null ? [] : [{ record, config }];
  });
  // After `--no-wait`, the watcher is the first to log in. It reports a key that could not be pinned.
  if (nodes.length > 0) await ports.guest.pinHostKeys(hostKeyEntries(state));
  const service = nodes.length > 0 && lock !== undefined ? await ports.labService.start(lock) : null;
  await Promise.all(
    nodes.map(async ({ record, config }) => {
      const { name: node } = record;
      const started =
        service?.ok === false ? service : await ports.shareWatchers.start(vmTarget(ports.layout, record), config);
      if (started.ok) return;
      const stopped = warning('share_watcher_stopped', { node, causes: started.failures });
      ports.events.emit({ kind: 'warning', node, warning: stopped });
    }),
  );
}

/** Gives new watchers a limited time to forward the ports that their guests have open already. */
export async function awaitAutoPorts(
  { labService }: EnginePorts,
  { lab }: LabState,
  records: readonly NodeRecord[],
  interrupt?: AbortSignal,
): Promise<void> {
  const signal = AbortSignal.any([AbortSignal.timeout(portsTimeoutMs), ...(interrupt ? [interrupt] : [])]);
  const wait = async ({ uuid }: NodeRecord): Promise<void> => {
    let list = await labService.listAutoPorts(uuid);
    while (list?.isPending === true && !signal.aborted)
      list = await labService.listAutoPorts(uuid, { knownAtMs: list.changedAtMs, signal });
  };
  await Promise.all(records.filter(({ name }) => hasAutoPorts(lab?.applied[name])).map(wait));
}

/** Ends the watchers of the running nodes that have lost `vm_auto_ports`, and need none for their shares. */
export async function stopUnusedWatchers(ports: EnginePorts, before: LabState, after: LabState): Promise<void> {
  const unused = watchingNodes(before).filter((record) => !hasWatcher(after, record));
  await Promise.all(unused.map((record) => ports.shareWatchers.stop(vmTarget(ports.layout, record))));
}

function watchingNodes(state: LabState): readonly NodeRecord[] {
  return Object.values(state.nodes).filter(
    (record) => hasWatcher(state, record) && recordedPower(record) === 'running' && !isParked(record),
  );
}

/** Null if the VM is not running. */
function watcherConfig(ports: EnginePorts, { lab }: LabState, record: NodeRecord): WatcherConfig | null {
  const login = serviceLogin(ports, record, 'watcher');
  if (login === undefined || record.process === null || ports.processes.checkLiveness(record.process) !== 'alive')
    return null;
  const { keepClock, clockBootId = null } = record.guestSetup.outputs;
  return {
    login,
    ...upkeepConfig(ports, record),
    // The commands do the upkeep of the other shares.
    ...(!hasWatchedShares(record.spec) && { shares: [] }),
    autoPorts: hasAutoPorts(lab?.applied[record.name]) ? { node: record.name } : undefined,
    keptClock: keepClock === true ? { bootId: clockBootId } : undefined,
  };
}
