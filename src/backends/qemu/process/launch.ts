// Launches QEMU as a detached process and verifies its identity before any guest code runs.
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { LockCheck } from '../../../core/state/permits.ts';
import type { ProcessIdentity } from '../../../core/state/process-identity.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import type { Processes } from '../../../ports/host.ts';
import { appendPrivateLog, ensureSocketDirectory } from '../../process/runtime-files.ts';
import { waitForProcessExit } from '../../process/signals.ts';
import { type DetachedProcess, failedCommand, spawnDetached } from '../../process/spawn.ts';
import { queryIdentity, type IdentityAnswer } from '../monitor/qmp.ts';
import { launchMarker } from '../monitor/replies.ts';
import type { ProcessSpec } from './args.ts';
import { markRelaunch } from './console-log.ts';
import { signalVm } from './stop.ts';

/** A launch takes about 200 ms on an idle host. */
const launchTimeoutMs = 30_000;
const qmpTimeoutMs = 2_000;
const pollMs = 15;
const discardTimeoutMs = 5_000;

interface LaunchOptions {
  readonly lock: LockCheck;
  /** Decides whether a child that could not be identified may be killed. */
  readonly canKill: (launched: ProcessIdentity) => Promise<boolean>;
  readonly processes: Processes;
}

/**
 * Launches a VM paused and returns the identity of the child process, never that of a VM that another command started.
 * If Paddock dies here, the VM stays paused and can be found by its sockets and `-uuid`.
 */
export async function launchVm(spec: ProcessSpec, options: LaunchOptions): Promise<Result<ProcessIdentity>> {
  const directory = ensureSocketDirectory(spec.sockets.monitor);
  if (!directory.ok) return directory;
  // QEMU would create the log with wider permissions.
  const serialLog = appendPrivateLog(spec.serialLog, '');
  if (!serialLog.ok) return serialLog;
  const free = await checkSocketsFree(spec);
  if (!free.ok) return free;
  const owned = await options.lock.stillOwned();
  if (!owned.ok) return owned;
  const marked = appendPrivateLog(spec.logFile, `${launchMarker}\n`);
  const closed = marked.ok ? markRelaunch(spec.serialLog) : marked;
  if (!closed.ok) return closed;
  const launched = spawnDetached(spec);
  if (!launched.ok) return launched;
  const child = launched.value;
  const identified = await identifyChild(spec, child, options.processes);
  if (!identified.ok) await killUnidentified(child, options);
  child.release();
  return identified;
}

/** An unidentified QEMU would keep its disks locked without being recorded in the state. */
async function killUnidentified(child: DetachedProcess, { canKill, processes }: LaunchOptions): Promise<void> {
  const observed = processes.inspect(child.pid);
  if (child.exit() !== null || (observed.kind === 'present' && !(await canKill(observed.identity)))) return;
  child.kill();
  await Promise.race([child.exited, sleep(qmpTimeoutMs)]);
}

/** QEMU replaces existing sockets before it locks its disks, so a duplicate would disconnect the running VM. */
async function checkSocketsFree(spec: ProcessSpec): Promise<Result<void>> {
  const answers = await Promise.all(
    [spec.sockets.monitor, spec.sockets.probe].map((socket) => queryIdentity(socket, spec, qmpTimeoutMs)),
  );
  const taken = answers.find((answer) => answer.qmp !== 'no_listener');
  if (taken === undefined) return ok(undefined);
  const detail = `its monitor is already in use (${taken.detail})`;
  return fail(failure('identity_mismatch', { node: spec.name, detail }));
}

async function identifyChild(
  spec: ProcessSpec,
  child: DetachedProcess,
  processes: Processes,
): Promise<Result<ProcessIdentity>> {
  const answer = await waitForMonitor(spec, child);
  if (answer === null) return fail(failure('qemu_exited', { node: spec.name, command: failedCommand(spec, child) }));
  if (answer.qmp !== 'ours') return fail(failure('identity_mismatch', { node: spec.name, detail: answer.detail }));
  const observed = processes.inspect(child.pid);
  if (observed.kind === 'present') return ok(observed.identity);
  if (child.exit() !== null)
    return fail(failure('qemu_exited', { node: spec.name, command: failedCommand(spec, child) }));
  return fail(
    failure('identity_mismatch', { node: spec.name, detail: `its process cannot be read (${observed.kind})` }),
  );
}

/** Polls the probe monitor until it replies. Null if the process exits or the launch times out. */
async function waitForMonitor(spec: ProcessSpec, child: DetachedProcess): Promise<IdentityAnswer | null> {
  const deadline = performance.now() + launchTimeoutMs;
  while (child.exit() === null) {
    // If Paddock was suspended past the deadline, it still makes one more attempt.
    const isLastAttempt = performance.now() >= deadline;
    const query = queryIdentity(spec.sockets.probe, spec, qmpTimeoutMs);
    // Report an exit immediately instead of waiting for the query to time out.
    const answer = await Promise.race([query, child.exited.then(() => null)]);
    if (answer === null) return null;
    if (answer.qmp !== 'no_listener' && answer.qmp !== 'silent') return answer;
    if (isLastAttempt) return null;
    await Promise.race([sleep(pollMs), child.exited]);
  }
  return null;
}

/**
 * Terminates a VM that was launched but never recorded. A child that has not executed QEMU yet cannot be identified, so
 * it is not signaled. It soon fails on the disk lock of the competing VM, and waiting for that keeps it from starting
 * after this command has returned.
 */
export async function discardVm(target: VmTarget, processes: Processes): Promise<boolean> {
  if (await signalVm(target, processes)) return true;
  return target.process !== null && waitForProcessExit(target.process, processes, discardTimeoutMs);
}
