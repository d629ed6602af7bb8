// Does the work that `--no-wait` or an interruption left undone after a save, restore or resume.
import { isRemountDue, isReseedDue } from '../../core/guest/wake.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { EventSink } from '../../ports/host.ts';
import { probeGuests } from '../inspect/guests.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { runShareScript } from '../shares/unmount-script.ts';
import { runLifecycleCommand } from './lifecycle.ts';

/**
 * Sets up running guests before another command logs in. That reseeds them, sets their clocks and mounts their
 * shares. A failure only warns, because the login may be the way to repair the guest.
 */
export async function finishWaking(
  ports: EnginePorts,
  state: LabState,
  records: readonly NodeRecord[],
  signal: AbortSignal,
): Promise<void> {
  const busyNodes = state.operation?.steps.map(({ action }) => action.node);
  if (busyNodes !== undefined && !records.some(({ name }) => busyNodes.includes(name))) {
    // A login does not wait for work on other nodes. The setup stays due, because only the lock's owner can record it.
    await probeGuests(ports, { state, running: records, signal });
    await Promise.all(
      records.filter(isRemountDue).map(async (record) => {
        if (!(await runShareScript(ports, record, 'mount')).ok) warnUnmounted(ports.events, record);
      }),
    );
    return;
  }
  const waking = records.filter((record) => isReseedDue(record) || isRemountDue(record)).map(({ name }) => name);
  const reseeding = records.filter(isReseedDue).map(({ name }) => name);
  // Only long waits are announced: for the lock, and for a guest that is booting.
  const emit: EventSink['emit'] = (event) => {
    const isLongWait = event.kind === 'waiting' && !waking.some((name) => name === event.node);
    if (isLongWait || event.kind === 'warning' || event.kind === 'boot_stage') ports.events.emit(event);
  };
  const scope = records.map(({ name }) => name);
  const request = { scope, force: false, yes: false, deletePersistent: false, expectPlan: null, signal };
  const change = { command: 'resume', request, onlySetup: true, confirm: null } as const;
  const report = await runLifecycleCommand({ ...ports, events: { emit } }, change);
  if (!report.ok) {
    for (const node of reseeding) emit({ kind: 'warning', node, warning: warning('reseed_pending', { node }) });
    for (const record of records.filter(isRemountDue)) warnUnmounted(ports.events, record);
    return;
  }
  for (const { name: node, warnings } of report.value.nodes) {
    for (const each of warnings) if (each.reason !== 'network_fault') emit({ kind: 'warning', node, warning: each });
  }
}

function warnUnmounted(events: EventSink, { name: node }: NodeRecord): void {
  events.emit({ kind: 'warning', node, warning: warning('remount_pending', { node }) });
}
