// Keeps a watcher running for each running node that needs one, and keeps it out of the way of operations.
import type { ActionKind } from '../../core/plan/actions.ts';
import { hasWatcher } from '../../core/shares/watch.ts';
import type { LabState, NodeRecord, Operation } from '../../core/state/model.ts';
import { labDirectories } from '../../core/state/paths.ts';
import { recordedPower } from '../../core/state/power.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { WatcherConfig } from '../../ports/shares.ts';
import { hostKeyEntries } from '../inspect/guests.ts';
import { sshEndpoint, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { upkeepConfig } from './upkeep.ts';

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

/** Starts the missing watchers, and gives the others their current settings. A failure only warns. */
export async function startWatchers(ports: EnginePorts, state: LabState): Promise<void> {
  const nodes = watchingNodes(state).flatMap((record) => {
    const config = watcherConfig(ports, record);
    return config === null ? [] : [{ record, config }];
  });
  // After `--no-wait`, the watcher is the first to log in. It reports a key that could not be pinned.
  if (nodes.length > 0) await ports.guest.pinHostKeys(hostKeyEntries(state));
  await Promise.all(
    nodes.map(async ({ record, config }) => {
      const { name: node } = record;
      const started = await ports.shareWatchers.start(vmTarget(ports.layout, record), config);
      if (started.ok) return;
      const stopped = warning('share_watcher_stopped', { node, causes: started.failures });
      ports.events.emit({ kind: 'warning', node, warning: stopped });
    }),
  );
}

function watchingNodes(state: LabState): readonly NodeRecord[] {
  return Object.values(state.nodes).filter((record) => hasWatcher(record.spec) && recordedPower(record) === 'running');
}

/** Null if the VM is not running. */
function watcherConfig(ports: EnginePorts, record: NodeRecord): WatcherConfig | null {
  const { layout, processes } = ports;
  const target = sshEndpoint(record);
  if (!target.ok || record.process === null || processes.checkLiveness(record.process) !== 'alive') return null;
  const { uuid, user, port, inheritedKey } = target.value;
  const keysDirectory = layout.absolute(labDirectories.keys);
  const { keepClock, clockBootId = null } = record.guestSetup.outputs;
  return {
    vmPid: record.process.pid,
    login: { uuid, user, port, keysDirectory, ...(inheritedKey !== undefined && { inheritedKey }) },
    ...upkeepConfig(ports, record),
    keptClock: keepClock === true ? { bootId: clockBootId } : undefined,
  };
}
