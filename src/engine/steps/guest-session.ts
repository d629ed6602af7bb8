// Runs work in a guest under a watchdog, which aborts the work early if the VM hangs, stalls or halts.
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { GuestScript } from '../../core/guest/scripts.ts';
import { sanitizeGuestMessage } from '../../core/guest/results.ts';
import { isReseedDue } from '../../core/guest/wake.ts';
import type { Evidence } from '../../core/recovery/evidence.ts';
import type { VmTarget } from '../../ports/backend.ts';
import type { GuestTarget, OnReadyScript, ReadyGuest } from '../../ports/guest.ts';
import { haltFailure, type WaitControls, watchBoot } from '../inspect/boot.ts';
import { hostKeyEntries, runWhenReady } from '../inspect/guests.ts';
import { observePatiently, warnIfMonitorUnavailable } from '../inspect/vms.ts';
import { type NodeContext, getNodeRecord, vmTarget } from '../runtime/context.ts';

/** Also the delay before the first probe, so a guest that responds promptly is never probed. */
const probeIntervalMs = 5_000;
/** Consecutive probes. Each takes several seconds, which gives a busy host about half a minute. */
const maxUnansweredProbes = 4;
/** Consecutive probes. The user may free space and resume the VM in between. */
const maxStalledProbes = 2;

/** Waits for the guest, runs a bundled script and returns its standard output. A nonzero exit status is a failure. */
export async function runInGuest(
  context: NodeContext,
  script: GuestScript,
  options: { readonly arguments: readonly string[]; readonly timeoutMs: number },
): Promise<Result<string>> {
  const { guest } = context.ports;
  const pinned = await guest.pinHostKeys(hostKeyEntries(context.session.state));
  if (!pinned.ok) return pinned;
  const record = getNodeRecord(context);
  const result = await withVmWatchdog(context, ({ signal }) =>
    runWhenReady(context.ports, record, { script, ...options, signal }),
  );
  if (!result.ok) return result;
  const { exitStatus, stdout, stderr } = result.value;
  if (exitStatus === 0) return ok(stdout);
  const detail = `it exited with status ${exitStatus}: ${sanitizeGuestMessage(stderr)}`;
  return fail(failure('guest_script_cut_off', { node: context.name, script, detail, connectionLost: false }));
}

/** Waits for the guest and runs `work` in it. The boot and the VM are watched until the guest responds. */
export async function waitForGuestWithWatchdog(
  context: NodeContext,
  target: GuestTarget,
  { timeoutMs, work }: { readonly timeoutMs: number; readonly work: OnReadyScript },
): Promise<Result<ReadyGuest>> {
  const { ports } = context;
  const record = getNodeRecord(context);
  const runsFromMemory = isReseedDue(record);
  const isAccelerated = (record.machine?.accelerator ?? 'tcg') !== 'tcg';
  return watchBoot(ports, { record, signal: context.signal }, (boot) =>
    withVmWatchdog({ ...context, signal: boot.signal }, ({ signal, stopWatching }) => {
      const input: OnReadyScript['input'] = (observed) => {
        boot.stopWatching();
        stopWatching();
        return work.input(observed);
      };
      return ports.guest.awaitReady(target, { timeoutMs, signal, runsFromMemory, isAccelerated }, { ...work, input });
    }),
  );
}

/**
 * Runs `work` under the watchdog. Fails with `vm_hangs` if QEMU responds on neither monitor, since it then delivers no
 * packets to the guest either. QEMU may only be blocked by a slow disk or share server, so the node's boot timeout, if
 * set, extends that limit. Fails with `vm_disk_stalled` if a disk write error has paused the VM, with
 * `guest_not_ready` after a kernel panic, and with `vm_halted` after any other halt.
 */
export async function withVmWatchdog<T>(
  context: NodeContext,
  work: (controls: WaitControls) => Promise<Result<T>>,
): Promise<Result<T>> {
  const watchdog = new AbortController();
  const vmFailed = new AbortController();
  const silence: Silence = { hang: null };
  const watching = watchVm(context, silence, AbortSignal.any([context.signal, watchdog.signal])).then((problem) => {
    if (problem !== null) vmFailed.abort();
    return problem;
  });
  const result = await work({
    signal: AbortSignal.any([context.signal, vmFailed.signal]),
    stopWatching: () => {
      watchdog.abort();
    },
  });
  const hang = watchdog.signal.aborted ? null : silence.hang;
  watchdog.abort();
  if (result.ok || context.signal.aborted) return result;
  if (vmFailed.signal.aborted) {
    const problem = await watching;
    return problem === null ? result : fail(problem);
  }
  return hang !== null && result.failures.some(({ reason }) => reason === 'guest_not_ready') ? fail(hang) : result;
}

interface Silence {
  /** Set while QEMU is confirmed not to respond. It explains a wait for the guest that times out first. */
  hang: Failure | null;
}

/** Probes the VM until it hangs, stalls or halts. Returns null if aborted. */
async function watchVm(context: NodeContext, silence: Silence, signal: AbortSignal): Promise<Failure | null> {
  const { clock, hypervisor, layout } = context.ports;
  const record = getNodeRecord(context);
  const target = vmTarget(layout, record);
  for (let unanswered = 0, stalled = 0, sinceMs = clock.monotonicMs(); ; ) {
    await clock.sleep(probeIntervalMs, signal);
    if (signal.aborted) return null;
    if (unanswered === 0) sinceMs = clock.monotonicMs();
    const evidence = await hypervisor.observe(target);
    if (evidence.kind === 'running' && evidence.halt !== undefined) return haltFailure(context.name, evidence.halt);
    unanswered = isUnresponsive(evidence) ? unanswered + 1 : 0;
    if (unanswered === 0) silence.hang = null;
    const stall = evidence.kind === 'running' && evidence.paused ? await findDiskStall(context, target) : null;
    stalled = stall === null ? 0 : stalled + 1;
    if (stall !== null && stalled >= maxStalledProbes) return stall;
    if (unanswered < maxUnansweredProbes || !isUnresponsive(evidence)) continue;
    const confirmation = await confirmSilence(context, target, signal);
    if (confirmation === null) {
      unanswered = 0;
      silence.hang = null;
      continue;
    }
    const silentMs = Math.round(clock.monotonicMs() - sinceMs);
    const hang = failure('vm_hangs', { node: context.name, pid: confirmation.pid, silentMs });
    if (silentMs >= (record.bootTimeoutSeconds ?? 0) * 1000) return hang;
    if (silence.hang === null) warnIfMonitorUnavailable(context.ports, context.name, confirmation);
    silence.hang = hang;
  }
}

/**
 * A monitor serves one client at a time, so the probe monitor may just be busy. This asks on the command monitor, and
 * returns null if QEMU answers or the watch has ended.
 */
async function confirmSilence(
  { ports }: NodeContext,
  target: VmTarget,
  signal: AbortSignal,
): Promise<RunningVm | null> {
  const sockets = { ...target.sockets, probe: target.sockets.monitor };
  const evidence = await observePatiently(ports, { ...target, sockets });
  return isUnresponsive(evidence) && !signal.aborted ? evidence : null;
}

type RunningVm = Extract<Evidence, { kind: 'running' }>;

function isUnresponsive(evidence: Evidence): evidence is RunningVm {
  return evidence.kind === 'running' && evidence.qmp === 'silent';
}

/** Returns null if the VM is paused for another reason, for example by the user. */
async function findDiskStall(context: NodeContext, target: VmTarget): Promise<Failure | null> {
  const info = await context.ports.hypervisor.inspectVm(target);
  return info.ok && info.value.stall !== null
    ? failure('vm_disk_stalled', { node: context.name, ...info.value.stall })
    : null;
}
