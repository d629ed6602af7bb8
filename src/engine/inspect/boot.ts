// Watches the console of a guest while a command waits for its login.
import { fail, type Failure, failure, ok, type Result } from '../../core/errors/result.ts';
import { type BootProgress, type BootStage, type DeadEnd, readBootProgress } from '../../core/guest/boot-console.ts';
import type { Lockout } from '../../core/guest/lockout.ts';
import { isReseedDue } from '../../core/guest/wake.ts';
import type { Halt } from '../../core/spec/vm.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { GuestInfo, GuestTarget, ReadyGuest } from '../../ports/guest.ts';
import { guestTarget, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { shareServerWarnings } from '../shares/inspect.ts';
import { examineLockout } from './lockout.ts';
import { LockoutWatch } from './lockout-watch.ts';

export type BootPorts = Pick<
  EnginePorts,
  'clock' | 'events' | 'guest' | 'hypervisor' | 'layout' | 'processes' | 'rootShell' | 'shareServers'
>;

export interface WaitControls {
  /** Aborts the wait. */
  readonly signal: AbortSignal;
  /** Call this once the guest has answered, if more work follows. */
  readonly stopWatching: () => void;
}

interface WatchRequest {
  readonly record: NodeRecord;
  readonly signal: AbortSignal;
  /** The guest has just been told to reboot. */
  readonly awaitsReboot?: boolean;
}

interface LoginWait {
  readonly record: NodeRecord;
  readonly target: GuestTarget;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** The console can mislead, so a login during this time overrules it. */
const deadEndGraceMs = 30_000;
/** A guest that was up when a share's server exited still answers, and gets this time to do so. */
const lostShareGraceMs = 10_000;
/** Setup skips a share that was lost earlier, but an earlier setup that hangs in its mount can still block it. */
const setupGraceMs = 30_000;
const silenceMs = 60_000;
/** A boot loader can read the kernel and the initramfs for this long after its last line. */
const loadingMs = 10_000;
/** Output that precedes the wait is shown after this time, because a guest that is up would have answered. */
const earlierOutputMs = 5_000;
const deadEndsBeforeKernel: ReadonlySet<DeadEnd> = new Set(['uefi_shell', 'no_bootable_device', 'grub_prompt']);
const userDataHint = '; its user data may have prevented cloud-init from creating the login user';

/**
 * Runs `wait` and reports the progress of the boot meanwhile. Aborts it with `guest_not_ready` if the boot stays at a
 * dead end, stalls under HVF, or the guest has locked Paddock out. That failure names the lock-out or quotes the console.
 * Aborts it with `share_blocks_boot` if a share's server has exited, because the guest then hangs in the mount.
 * That also applies after `stopWatching`, because guest setup mounts the shares too.
 */
export async function watchBoot<T>(
  ports: BootPorts,
  { record, signal, awaitsReboot = false }: WatchRequest,
  wait: (controls: WaitControls) => Promise<Result<T>>,
): Promise<Result<T>> {
  const watch = new BootWatch(ports, record);
  const finished = new AbortController();
  const isStuck = new AbortController();
  const lostShare = new AbortController();
  const ended = new AbortController();
  let giveUpAtMs = ports.clock.monotonicMs() + lostShareGraceMs;
  const logins = new LockoutWatch(ports, record, { signal: finished.signal, awaitsReboot });
  const watching = ports.hypervisor.watchConsole(vmTarget(ports.layout, record), ended.signal, (log) => {
    if (shareServerWarnings(ports, record).length === 0) giveUpAtMs = ports.clock.monotonicMs() + lostShareGraceMs;
    else if (ports.clock.monotonicMs() >= giveUpAtMs) lostShare.abort();
    if (finished.signal.aborted) return;
    if (watch.update(log) === 'stuck') isStuck.abort();
    // A first boot installs the keys and the login user at a time that the console does not show.
    if (!isFirstBoot(record) && logins.update(watch.progress) === 'locked_out') isStuck.abort();
  });
  const stopWatching = (): void => {
    finished.abort();
    giveUpAtMs = ports.clock.monotonicMs() + setupGraceMs;
  };
  const hasStopped = AbortSignal.any([isStuck.signal, lostShare.signal]);
  const result = await wait({ signal: AbortSignal.any([signal, hasStopped]), stopWatching }).finally(() => {
    finished.abort();
    ended.abort();
  });
  const log = await watching;
  await Promise.all([logins.finish(), watch.finish()]);
  if (signal.aborted || (result.ok && !lostShare.signal.aborted)) return result;
  const [lost] = lostShare.signal.aborted ? shareServerWarnings(ports, record) : [];
  // The servers also exit with their VM.
  if (lost !== undefined && (await ports.hypervisor.observe(vmTarget(ports.layout, record))).kind === 'running')
    return fail(failure('share_blocks_boot', { node: record.name, guest: lost.guest }));
  const progress = readBootProgress(log);
  const failures =
    result.ok || hasStopped.aborted
      ? [failure('guest_not_ready', { node: record.name, waitedMs: null, lastError: 'its boot has stopped' })]
      : result.failures;
  const lockout =
    logins.lockout && (await examineLockout(ports, record, { ...logins.lockout, mayBeBooting: false }, signal));
  const explained = failures.map((each) => withCause(each, progress, record, lockout));
  return fail(...(await Promise.all(explained.map((each) => withHvf(ports, each, record, watch.hasStalled)))));
}

/** Waits for a login to a guest that has stopped answering, for example because it reboots. */
export function awaitLogin(ports: BootPorts, wait: LoginWait): Promise<Result<ReadyGuest>> {
  const { target, timeoutMs } = wait;
  return watchBoot(ports, wait, ({ signal }) => ports.guest.awaitReady(target, { timeoutMs, signal }));
}

/** Checks a guest, normally over an open connection. If it does not answer, calls `onNoAnswer` and waits for a login. */
export async function checkOrAwaitLogin(
  ports: BootPorts,
  wait: LoginWait,
  onNoAnswer?: () => void,
): Promise<Result<GuestInfo>> {
  const checked = await ports.guest.check(wait.target, wait.signal);
  if (checked.ok || checked.failures.some(({ reason }) => reason !== 'guest_not_ready')) return checked;
  onNoAnswer?.();
  const ready = await awaitLogin(ports, wait);
  return ready.ok ? ok(ready.value.info) : ready;
}

/**
 * True if the boot has stopped before any kernel ran, or cannot reach its login prompt because a share's server has
 * exited. Such a guest ignores the power button, and has nothing to write. The console can mislead, so a login overrules it.
 */
export async function isBootStuck(ports: BootPorts, record: NodeRecord): Promise<boolean> {
  const { guest, hypervisor, layout } = ports;
  const log = await hypervisor.watchConsole(vmTarget(layout, record), AbortSignal.abort(), () => undefined);
  const { stage, deadEnd, hasLoginPrompt } = readBootProgress(log);
  const isBeforeKernel = stage === 'firmware' || stage === 'boot loader';
  const lacksKernel = isBeforeKernel && deadEnd !== null && deadEndsBeforeKernel.has(deadEnd.kind);
  const lacksShare = stage !== null && !hasLoginPrompt && shareServerWarnings(ports, record).length > 0;
  if (!lacksKernel && !lacksShare) return false;
  const target = guestTarget(record);
  const login = target.ok ? await guest.check(target.value) : target;
  return !login.ok && login.failures.every(({ reason }) => reason === 'guest_not_ready');
}

export function haltFailure(node: string, halt: Halt): Failure {
  if (halt.cause !== 'panic') return failure('vm_halted', { node, halt });
  return failure('guest_not_ready', { node, waitedMs: null, lastError: 'kernel panic', panic: halt.detail ?? '' });
}

/** A copy has its source's data before its own first login. */
function isFirstBoot(record: NodeRecord): boolean {
  return record.guest === null && record.origin === undefined;
}

function withCause(
  failed: Failure,
  { deadEnd, lastLines }: BootProgress,
  record: NodeRecord,
  watched: Lockout | null,
): Failure {
  if (failed.reason !== 'guest_not_ready') return failed;
  const { lockout: lastAnswer, ...problem } = failed;
  // Only the watch can tell a closed port from a slow boot.
  const lockout = watched ?? (isFirstBoot(record) || lastAnswer?.cause === 'closed_port' ? undefined : lastAnswer);
  if (lockout !== undefined && deadEnd === null && problem.panic === undefined)
    return { ...problem, lastError: lockout.detail, lockout: { ...lockout, mayBeBooting: false } };
  if (deadEnd === null) {
    // Invalid user data makes cloud-init discard its whole configuration, including the login user.
    const hint = isFirstBoot(record) && record.spec.userDataSha256 !== null ? userDataHint : '';
    return { ...problem, lastError: problem.lastError + hint, console: lastLines };
  }
  const firmware = record.machine?.firmware ?? 'uefi';
  return {
    ...problem,
    console: deadEnd.lines,
    deadEnd: { kind: deadEnd.kind, isFirstBoot: isFirstBoot(record), firmware },
  };
}

/** A boot under HVF takes seconds, so QEMU is a likelier cause of a timeout than a slow host. */
async function withHvf(
  ports: BootPorts,
  failed: Failure,
  { machine }: NodeRecord,
  hasStalled: boolean,
): Promise<Failure> {
  if (machine?.accelerator !== 'hvf' || failed.reason !== 'guest_not_ready') return failed;
  if (!hasStalled && failed.bootTimedOut !== true) return failed;
  const features = await ports.hypervisor.features(machine.arch);
  return { ...failed, hvf: { qemuVersion: features.ok ? features.value.version : null, hasStalled } };
}

/** Turns successive readings of the console into events. */
class BootWatch {
  /** The console and the disks have both been silent since the handover to the kernel. */
  hasStalled = false;
  readonly #ports: BootPorts;
  readonly #record: NodeRecord;
  readonly #reportedStages = new Set<BootStage>();
  #log: string | null = null;
  #progress = readBootProgress('');
  #outputAtMs = 0;
  #deadEndAtMs = 0;
  #hasReported = false;
  #examination: Promise<void> | null = null;

  constructor(ports: BootPorts, record: NodeRecord) {
    this.#ports = ports;
    this.#record = record;
  }

  get progress(): BootProgress {
    return this.#progress;
  }

  update(log: string): 'booting' | 'stuck' {
    const nowMs = this.#ports.clock.monotonicMs();
    if (log !== this.#log) {
      const progress = readBootProgress(log);
      // Earlier output may come from a boot that ended long ago.
      if (this.#log !== null) this.#report(progress);
      this.#hasReported = this.#log !== null;
      if (progress.deadEnd?.kind !== this.#progress.deadEnd?.kind) this.#deadEndAtMs = nowMs;
      this.#log = log;
      this.#progress = progress;
      this.#outputAtMs = nowMs;
      this.hasStalled = false;
    }
    if (!this.#hasReported && nowMs - this.#outputAtMs >= earlierOutputMs && !this.#progress.hasLoginPrompt) {
      this.#hasReported = true;
      this.#report(this.#progress);
    }
    if (this.#progress.deadEnd !== null) return nowMs - this.#deadEndAtMs >= deadEndGraceMs ? 'stuck' : 'booting';
    // A guest that continues from memory has no reason to write to its console.
    if (nowMs - this.#outputAtMs >= silenceMs && !isReseedDue(this.#record))
      this.#examination ??= this.#examineSilence();
    return this.hasStalled ? 'stuck' : 'booting';
  }

  async finish(): Promise<void> {
    await this.#examination;
  }

  #report({ stage, hasLoginPrompt, lastLines }: BootProgress): void {
    const { events } = this.#ports;
    const node = this.#record.name;
    // After the login prompt, only a change of stage shows that the guest is still booting.
    const isBooting = !hasLoginPrompt || stage !== this.#progress.stage;
    if (stage !== null && isBooting && !this.#reportedStages.has(stage)) {
      this.#reportedStages.add(stage);
      events.emit({ kind: 'boot_stage', node, stage });
    }
    const text = lastLines.at(-1);
    if (text !== undefined) events.emit({ kind: 'boot_output', node, stage, text });
  }

  /** Under HVF, a kernel that runs uses its disk within seconds, whatever its console shows. */
  async #examineSilence(): Promise<void> {
    const { hypervisor, layout } = this.#ports;
    const { name: node, machine } = this.#record;
    if (machine?.accelerator === 'hvf' && this.#progress.isAtHandover)
      this.hasStalled = (await hypervisor.diskIdleMs(vmTarget(layout, this.#record))) >= silenceMs - loadingMs;
    if (this.hasStalled) return;
    const lastLine = this.#progress.lastLines.at(-1) ?? null;
    this.#ports.events.emit({
      kind: 'warning',
      node,
      warning: warning('console_silent', {
        node,
        silenceMs,
        lastLine,
        isInFirmware: this.#progress.stage === 'firmware',
      }),
    });
  }
}
