// Decides when a wait for a login cannot succeed: the guest is up, and has refused logins in the same way for some time.
import type { BootProgress } from '../../core/guest/boot-console.ts';
import { isFirewalled, isSudoRefusal, type Lockout } from '../../core/guest/lockout.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { diagnoseLogin, examineLockout, type LockoutPorts } from './lockout.ts';

const intervalMs = 10_000;
/** Logins take CPU time from a guest that is only slow. */
const slowIntervalMs = 60_000;
const refusalGraceMs = 20_000;
/** An SSH server or a network can start well after the login prompt. */
const portGraceMs = { emulated: 120_000, accelerated: 60_000 };
/** A long `vm_boot_timeout` extends both periods to this fraction of it. */
const graceFraction = 1 / 10;

export class LockoutWatch {
  /** The result of the latest login since the boot last made progress. */
  lockout: Lockout | null = null;
  readonly #ports: LockoutPorts;
  readonly #record: NodeRecord;
  readonly #signal: AbortSignal;
  #awaitsReboot: boolean;
  #activity: string | null | undefined;
  #login: Promise<void> | null = null;
  #isFirewalled = false;
  #nextLoginAtMs = 0;
  #firstRefusalAtMs = 0;
  #lastRefusalAtMs = 0;

  /** With `awaitsReboot`, the watch starts with the next boot, because a shutdown can be silent and slow. */
  constructor(ports: LockoutPorts, record: NodeRecord, options: { signal: AbortSignal; awaitsReboot: boolean }) {
    this.#ports = ports;
    this.#record = record;
    this.#signal = options.signal;
    this.#awaitsReboot = options.awaitsReboot;
  }

  /** Call it for each reading of the console. It starts logins in the background. */
  update({ isUp, activity }: BootProgress): 'waiting' | 'locked_out' {
    const nowMs = this.#ports.clock.monotonicMs();
    if (!isUp) this.#awaitsReboot = false;
    if (!isUp || this.#awaitsReboot || activity !== this.#activity) {
      this.#activity = activity;
      this.lockout = null;
      this.#nextLoginAtMs = nowMs + intervalMs;
    }
    const refusedMs = this.#lastRefusalAtMs - this.#firstRefusalAtMs;
    if (this.lockout !== null && refusedMs >= this.#graceMs(this.lockout)) return 'locked_out';
    if (nowMs >= this.#nextLoginAtMs) this.#login ??= this.#logIn();
    return 'waiting';
  }

  /** Call it once the signal has aborted. */
  async finish(): Promise<void> {
    await this.#login;
  }

  async #logIn(): Promise<void> {
    const found = await diagnoseLogin(this.#ports, this.#record, this.#signal);
    this.#isFirewalled = found !== null && (await this.#findsFirewall(found));
    if (this.#signal.aborted) return;
    const nowMs = this.#ports.clock.monotonicMs();
    const lockout = found === null || isSudoRefusal(found) ? null : found;
    if (lockout?.cause !== this.lockout?.cause) this.#firstRefusalAtMs = nowMs;
    this.#lastRefusalAtMs = nowMs;
    this.#nextLoginAtMs = nowMs + (lockout === null ? slowIntervalMs : intervalMs);
    this.lockout = lockout;
    this.#login = null;
  }

  /** If the boot is over and the server listens behind a firewall, there is no late start to wait for. */
  async #findsFirewall(lockout: Lockout): Promise<boolean> {
    const { cause } = lockout;
    if (cause !== this.lockout?.cause || (cause !== 'closed_port' && cause !== 'filtered_port')) return false;
    return isFirewalled(await examineLockout(this.#ports, this.#record, lockout, this.#signal));
  }

  #graceMs({ cause, hasOpenConnection = false }: Lockout): number {
    const { bootTimeoutSeconds = 0, machine } = this.#record;
    const mayStartLate = cause === 'closed_port' || (cause === 'filtered_port' && !hasOpenConnection);
    const lateMs = (machine?.accelerator ?? 'tcg') === 'tcg' ? portGraceMs.emulated : portGraceMs.accelerated;
    return Math.max(
      mayStartLate && !this.#isFirewalled ? lateMs : refusalGraceMs,
      bootTimeoutSeconds * 1000 * graceFraction,
    );
  }
}
