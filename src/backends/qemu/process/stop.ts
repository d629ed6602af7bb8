// Stops a VM by escalating from a guest shutdown to QMP `quit` to signals. The lab's lock is checked before each stage,
// and a process is signaled only after its identity is proven.
import { setTimeout as sleep } from 'node:timers/promises';
import { type NodeName, unreachable } from '../../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import {
  type Evidence,
  isOutOfReach,
  locateProcess,
  stopPermission,
  unknownVmFailure,
} from '../../../core/recovery/evidence.ts';
import { ioError } from '../../../core/spec/vm.ts';
import { type LockCheck, runIfLockHeld } from '../../../core/state/permits.ts';
import type { ProcessIdentity } from '../../../core/state/process-identity.ts';
import type { ShutdownOptions, VmTarget } from '../../../ports/backend.ts';
import type { Processes } from '../../../ports/host.ts';
import { resumeVm } from '../monitor/control.ts';
import type { QemuHost } from '../files.ts';
import { queryRunState, withMonitor } from '../monitor/monitor.ts';
import { isInEmergencyMode, powerOffInRootShell } from './emergency-mode.ts';
import { isGone, sendSignal, waitForProcessExit } from '../../process/signals.ts';
import { findHalt } from './halt.ts';
import { queryDiskStall, observeVm, inspectRecordedProcess } from './observe.ts';
import { identityFromError, identify, type IdentityAnswer, openQmp } from '../monitor/qmp.ts';
import { migratedState, pausedState } from '../monitor/replies.ts';

/** Under TCG, a guest can take tens of seconds to stop its services. */
const shutdownTimeoutMs = 90_000;
/** A guest that is still booting usually misses only the first presses. */
const earlyPresses = { intervalMs: 1000, durationMs: 10_000 };
const pressIntervalMs = 10_000;
const minPresses = 4;
const quitTimeoutMs = 10_000;
const signalTimeoutMs = 5_000;
const qmpTimeoutMs = 5_000;
const observePollMs = 200;

export interface StopOptions extends LockCheck, ShutdownOptions {
  /** Skips the guest's own shutdown, and permits signals to a QEMU that does not answer. */
  readonly force: boolean;
}

export type StopResult = { readonly how: 'already_gone' | 'powerdown' | 'quit' | 'signal' };

/** How the VM stopped or, if it has not, the monitor's last answer, which decides whether signals are allowed. */
type StopAttempt = StopResult | { readonly how: null; readonly answer: IdentityAnswer };

/** Succeeds only when the VM's process is proven gone. */
export async function stopVm(target: VmTarget, options: StopOptions, host: QemuHost): Promise<Result<StopResult>> {
  const evidence = await observeVm(target, host);
  if (evidence.kind === 'not_running') return ok({ how: 'already_gone' });
  // The VM may belong to another lab or run where it cannot be inspected, so do not send it commands.
  if (evidence.kind === 'unknown' && isOutOfReach(evidence))
    return fail(unknownVmFailure(target.name as NodeName, evidence));
  const live: VmTarget = { ...target, process: findLiveProcess(target, evidence, host) };
  // Holding the lock after the observation proves that a later lock owner did not start this process.
  const owned = await options.stillOwned();
  if (!owned.ok) return owned;
  const attempt = await stopGracefully(live, options, host);
  if (!attempt.ok) return attempt;
  if (attempt.value.how !== null) return ok(attempt.value);
  const { answer } = attempt.value;
  return runIfLockHeld(options, () => stopWithSignals(live, answer, options, host));
}

/**
 * Returns the process to wait for: the one in the evidence, or else the recorded one. Ignores a process recorded on
 * another host or in another pid namespace, because the absence of its pid here proves nothing.
 */
function findLiveProcess({ process }: VmTarget, evidence: Evidence, { processes }: QemuHost): ProcessIdentity | null {
  const recorded = process !== null && locateProcess(process, processes.self()) === 'here' ? process : null;
  if (evidence.kind !== 'running' || evidence.pid === null || evidence.pid === recorded?.pid) return recorded;
  const observed = processes.inspect(evidence.pid);
  return observed.kind === 'present' ? observed.identity : recorded;
}

async function stopGracefully(target: VmTarget, options: StopOptions, host: QemuHost): Promise<Result<StopAttempt>> {
  if (options.avoidsPowerButton === true && !isImmediate(options) && !(await isFrozen(target, host))) {
    const outcome = await requestShutdown(target, options, host);
    if (!outcome.ok) return outcome;
    if (outcome.value === 'exited') return ok({ how: 'powerdown' });
    if (outcome.value === 'timed_out') return quitQemu(target, options, host);
  }
  const pressed = await pressPowerButton(target, options, host);
  if (!pressed.ok) return pressed;
  const answer = pressed.value;
  if (answer.qmp !== 'ours') return shutDownOverSsh(target, answer, options, host);
  // `onTimeout` is the caller's policy for a guest that does not shut down in time: keep it running, or terminate QEMU.
  const protectWrites = !options.force && options.onTimeout === 'keep_running';
  // A paused or halted guest cannot react to the power button.
  const waitMs =
    isImmediate(options) || answer.paused || findHalt(target, answer.detail) !== null
      ? 0
      : (host.powerdownTimeoutMs ?? shutdownTimeoutMs);
  if (waitMs > 0) {
    const exited = await waitForShutdown(target, waitMs, options, host);
    if (!exited.ok) return exited;
    if (exited.value) return ok({ how: 'powerdown' });
    // A guest that paused or halted during its shutdown will never finish it.
    if (protectWrites && !(await isFrozen(target, host))) return shutdownTimedOut(target, waitMs);
  }
  const flushed = protectWrites ? await checkNoStalledWrites(target, answer) : ok(undefined);
  if (!flushed.ok) return flushed;
  const hasShutDown = findHalt(target, answer.detail)?.cause === 'guest';
  const quit = await quitQemu(target, options, host);
  // A guest that halted by itself has written its data.
  return hasShutDown && quit.ok && quit.value.how === 'quit' ? ok({ how: 'powerdown' }) : quit;
}

/**
 * Resumes a paused or stalled VM first, so that its guest can flush its writes. The button is not pressed if the VM
 * stays paused. If the guest is not to be asked, this only identifies the VM.
 */
async function pressPowerButton(
  target: VmTarget,
  options: StopOptions,
  host: QemuHost,
): Promise<Result<IdentityAnswer>> {
  const first = await sendCommand(target, isImmediate(options) ? null : 'system_powerdown', options, host);
  if (!first.ok || !isResumable(first.value) || isImmediate(options)) return first;
  const resumed = await runIfLockHeld(options, async () => ok(await resumeVm(target)));
  if (!resumed.ok) return resumed;
  return (await isFrozen(target, host)) ? first : sendCommand(target, 'system_powerdown', options, host);
}

function isImmediate({ force, skipsShutdown }: StopOptions): boolean {
  return force || skipsShutdown === true;
}

function isResumable({ paused, detail }: IdentityAnswer): boolean {
  return paused && [ioError, pausedState, migratedState].includes(detail);
}

/**
 * Returns true once the VM has exited. Keeps pressing the power button, because a booting guest misses it and a guest
 * that is shutting down ignores it.
 */
async function waitForShutdown(
  target: VmTarget,
  waitMs: number,
  options: StopOptions,
  host: QemuHost,
): Promise<Result<boolean>> {
  options.onWait?.(waitMs);
  if (isInEmergencyMode(target)) {
    const asked = await runIfLockHeld(options, () => powerOffInRootShell(target).then(ok));
    if (!asked.ok) return asked;
  }
  const deadline = performance.now() + waitMs;
  for (;;) {
    const remainingMs = deadline - performance.now();
    const usualMs = waitMs - remainingMs < earlyPresses.durationMs ? earlyPresses.intervalMs : pressIntervalMs;
    const intervalMs = Math.min(host.pressIntervalMs ?? usualMs, waitMs / minPresses);
    if (await waitForVmExit(target, host, Math.min(remainingMs, intervalMs))) return ok(true);
    if (remainingMs <= intervalMs) return ok(false);
    const pressed = await sendCommand(target, 'system_powerdown', options, host);
    if (!pressed.ok) return pressed;
    if (pressed.value.paused || findHalt(target, pressed.value.detail) !== null) return ok(false);
  }
}

/** Without a monitor there is no power button, and a signal would lose the guest's unwritten data. */
async function shutDownOverSsh(
  target: VmTarget,
  answer: IdentityAnswer,
  options: StopOptions,
  host: QemuHost,
): Promise<Result<StopAttempt>> {
  const escalate = ok({ how: null, answer });
  if (answer.qmp !== 'no_listener' || options.force) return escalate;
  const outcome = await requestShutdown(target, options, host);
  if (!outcome.ok) return outcome;
  if (outcome.value === 'exited') return ok({ how: 'powerdown' });
  if (options.onTimeout !== 'keep_running') return escalate;
  if (outcome.value === 'timed_out') return shutdownTimedOut(target, host.powerdownTimeoutMs ?? shutdownTimeoutMs);
  if (await isStopped(target, host)) return ok({ how: 'powerdown' });
  // The unreachable guest may be paused with unwritten data.
  const detail = 'its monitor is gone and the guest is unreachable over SSH';
  return fail(failure('stop_unconfirmed', { node: target.name, detail, remedy: 'force' }));
}

async function requestShutdown(
  target: VmTarget,
  options: StopOptions,
  host: QemuHost,
): Promise<Result<'unreached' | 'exited' | 'timed_out'>> {
  const delivered = await runIfLockHeld(options, async () => ok((await options.shutDown?.()) ?? false));
  if (!delivered.ok) return delivered;
  if (!delivered.value) return ok('unreached');
  const waitMs = host.powerdownTimeoutMs ?? shutdownTimeoutMs;
  options.onWait?.(waitMs);
  return ok((await waitForVmExit(target, host, waitMs)) ? 'exited' : 'timed_out');
}

function shutdownTimedOut({ name: node }: VmTarget, waitedMs: number): Result<never> {
  return fail(failure('guest_still_up', { node, waitedMs }));
}

/**
 * Fails with `guest_unwritten` if a disk error has paused the VM, because quitting would lose its pending writes.
 * Passes if the monitor does not reply.
 */
async function checkNoStalledWrites(target: VmTarget, atPowerdown: IdentityAnswer): Promise<Result<void>> {
  const stalled = await withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const state = await queryRunState(monitor);
    const isStalled = state.ok && state.value === ioError;
    return ok(isStalled ? { disk: await queryDiskStall(monitor.client, qmpTimeoutMs) } : null);
  });
  if (!stalled.ok || stalled.value === null) return ok(undefined);
  const { file, noSpace } = stalled.value.disk ?? { file: null, noSpace: false };
  return fail(failure('guest_unwritten', { node: target.name, file, noSpace, shutdownRequested: !atPowerdown.paused }));
}

async function quitQemu(target: VmTarget, options: StopOptions, host: QemuHost): Promise<Result<StopAttempt>> {
  const sent = await sendCommand(target, 'quit', options, host);
  if (!sent.ok) return sent;
  const exited = sent.value.qmp === 'ours' && (await waitForVmExit(target, host, quitTimeoutMs));
  return ok(exited ? { how: 'quit' } : { how: null, answer: sent.value });
}

/** Identifies the VM and, if it matches, sends `command`. Skips the power button if the VM must be resumed first. */
async function sendCommand(
  target: VmTarget,
  command: 'system_powerdown' | 'quit' | null,
  options: StopOptions,
  { monitorTimeoutMs = qmpTimeoutMs }: QemuHost,
): Promise<Result<IdentityAnswer>> {
  const opened = await openQmp(target.sockets.monitor, monitorTimeoutMs);
  if (!opened.ok) return ok(identityFromError(opened.error));
  try {
    const answer = await identify(opened.value, target, monitorTimeoutMs);
    if (answer.qmp !== 'ours' || command === null) return ok(answer);
    if (command === 'system_powerdown' && isResumable(answer)) return ok(answer);
    // The connection predates this check, so it cannot lead to a VM that a later lock owner started.
    const owned = await options.stillOwned();
    if (!owned.ok) return owned;
    // Ignore the reply: QEMU may reset the connection on `quit`, and only the process table proves an exit.
    await opened.value.execute(command, { timeoutMs: qmpTimeoutMs });
    return ok(answer);
  } finally {
    opened.value.close();
  }
}

async function stopWithSignals(
  target: VmTarget,
  answer: IdentityAnswer,
  { force }: StopOptions,
  host: QemuHost,
): Promise<Result<StopResult>> {
  const identityProven = isIdentityVerified(target, host.processes);
  const processNote = identityProven ? `, and process ${String(target.process?.pid)} with its UUID still exists` : '';
  // The VM may have exited since it was last observed.
  const failUnlessStopped = async (how: StopResult['how'], problem: string, remedy: 'force' | null) =>
    (await isStopped(target, host))
      ? ok({ how })
      : fail(failure('stop_unconfirmed', { node: target.name, detail: problem + processNote, remedy }));
  const permission = stopPermission({ qmp: answer.qmp, identityProven, force });
  switch (permission) {
    case 'refuse':
      return fail(failure('identity_mismatch', { node: target.name, detail: answer.detail }));
    case 'refuse_until_forced': {
      const remedy = identityProven ? 'force' : null;
      return answer.qmp === 'ours'
        ? failUnlessStopped('quit', 'QEMU did not exit after the quit command', remedy)
        : failUnlessStopped('already_gone', `its monitor: ${answer.detail}`, remedy);
    }
    case 'signal':
      return (await signalVm(target, host.processes))
        ? ok({ how: 'signal' })
        : failUnlessStopped('signal', 'signals did not terminate QEMU', null);
    default:
      return unreachable(permission);
  }
}

/**
 * Sends SIGTERM, then SIGKILL, and returns true once the process is gone. Pids are reused, so the identity is verified
 * before each signal.
 */
export async function signalVm(target: VmTarget, processes: Processes): Promise<boolean> {
  const { process: identity } = target;
  if (identity === null) return false;
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    if (isGone(identity, processes)) return true;
    if (isIdentityVerified(target, processes)) sendSignal(identity.pid, signal);
    else if (processes.inspect(identity.pid).kind !== 'zombie') return isGone(identity, processes);
    if (await waitForProcessExit(identity, processes, signalTimeoutMs)) return true;
  }
  return false;
}

function isIdentityVerified(target: VmTarget, processes: Processes): boolean {
  const recorded = inspectRecordedProcess(target, processes);
  return recorded.kind === 'here' && recorded.seen === 'ours';
}

/** Polls the VM's process if its pid is known, and `observeVm` otherwise. Returns false on timeout. */
async function waitForVmExit(target: VmTarget, host: QemuHost, timeoutMs: number): Promise<boolean> {
  if (target.process !== null) return waitForProcessExit(target.process, host.processes, timeoutMs);
  const deadline = performance.now() + timeoutMs;
  while (!(await isStopped(target, host))) {
    if (performance.now() >= deadline) return false;
    await sleep(observePollMs);
  }
  return true;
}

async function isStopped(target: VmTarget, host: QemuHost): Promise<boolean> {
  return (await observeVm(target, host)).kind === 'not_running';
}

/** True if the guest is paused or has halted. */
async function isFrozen(target: VmTarget, host: QemuHost): Promise<boolean> {
  const evidence = await observeVm(target, host);
  return evidence.kind === 'running' && (evidence.paused || evidence.halt !== undefined);
}
