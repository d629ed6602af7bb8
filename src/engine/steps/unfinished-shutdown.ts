// Lets a VM that is shutting down or has halted end before its node starts again.
import { ok, type Result } from '../../core/errors/result.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { type Evidence, needsReboot } from '../../core/recovery/evidence.ts';
import type { Halt } from '../../core/spec/vm.ts';
import type { Running } from '../../core/state/permits.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { requireNoDiskLoss } from '../inspect/disks.ts';
import { getNodeRecord, type NodeContext, vmTarget } from '../runtime/context.ts';

/** How long a start waits for an unfinished shutdown. Matches the timeout of a stop. */
const shutdownTimeoutMs = 90_000;
const shutdownPollMs = 1_000;

/**
 * Probes a VM that is about to start. If an earlier stop timed out, waits for that shutdown and resumes the VM if it
 * is paused. A VM that outlasts the wait is assumed to have missed the request, and counts as running. A VM whose
 * guest has halted is ended.
 */
export async function observeBeforeStart(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm' | 'start_shares'>>,
): Promise<Result<Evidence>> {
  const { clock, events, hypervisor, layout } = context.ports;
  const record = getNodeRecord(context);
  const isShuttingDown = record.vm.outputs.isShuttingDown === true;
  const deadlineMs = clock.monotonicMs() + shutdownTimeoutMs;
  for (let probes = 0; ; probes += 1) {
    const evidence = await hypervisor.observe(vmTarget(layout, record));
    if (needsReboot(evidence)) return endHaltedVm(context, permit, evidence.halt);
    // A different PID belongs to a later launch, which received no shutdown request.
    if (!isShuttingDown || evidence.kind !== 'running' || evidence.pid !== record.process?.pid) return ok(evidence);
    if (clock.monotonicMs() >= deadlineMs || context.signal.aborted) return ok(evidence);
    const resumed = evidence.paused ? await hypervisor.cont(permit, vmTarget(layout, record)) : ok(undefined);
    // Any other failure probably means that the VM has just exited, which the next probe shows.
    if (!resumed.ok && resumed.failures.some(({ reason }) => reason === 'vm_disk_stalled')) return resumed;
    const what = 'the guest to finish shutting down';
    if (probes === 0) events.emit({ kind: 'waiting', node: context.name, what, timeoutMs: shutdownTimeoutMs });
    await clock.sleep(shutdownPollMs, context.signal);
  }
}

async function endHaltedVm(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm' | 'start_shares'>>,
  halt: Halt,
): Promise<Result<Evidence>> {
  const { events, guest, hypervisor, layout } = context.ports;
  const record = getNodeRecord(context);
  const safeToEnd = requireNoDiskLoss(context.ports, record, 'all');
  if (!safeToEnd.ok) return safeToEnd;
  events.emit({ kind: 'warning', node: context.name, warning: warning('halted_vm_restarted', halt) });
  const target = vmTarget(layout, record);
  const ended = await hypervisor.terminate(permit, target);
  if (!ended.ok) return ended;
  await guest.disconnect(permit.uuid);
  return ok(await hypervisor.observe(target));
}
