// Finds out whether a running guest has locked Paddock out, and tells that from a guest that is slow or booting.
import pLimit from 'p-limit';
import type { NodeName } from '../../core/base/primitives.ts';
import { readBootProgress } from '../../core/guest/boot-console.ts';
import { isSudoRefusal, type Lockout } from '../../core/guest/lockout.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { guestSshPorts, standardSshPort } from '../../core/state/ssh-ports.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import { guestTarget, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export type LockoutPorts = Pick<EnginePorts, 'clock' | 'events' | 'guest' | 'hypervisor' | 'layout'>;

const maxParallelLogins = 4;
/** A port is also closed while its server restarts. */
const closedPortRetryDelaysMs = [1000, 2000, 4000];

/** Call it after the user's code has run, while an old connection may still be able to repair the guest. */
export async function warnAboutLockouts(
  ports: LockoutPorts,
  records: readonly NodeRecord[],
  signal: AbortSignal,
): Promise<void> {
  for (const [node, lockout] of await findLockouts(ports, records, signal))
    ports.events.emit({ kind: 'warning', node, warning: warning('guest_locked_out', { node, lockout }) });
}

/** Tries a new login to each guest. Omits a guest whose console explains the failure with a boot or a shutdown. */
export async function findLockouts(
  ports: LockoutPorts,
  records: readonly NodeRecord[],
  signal: AbortSignal,
): Promise<ReadonlyMap<NodeName, Lockout>> {
  const limit = pLimit(maxParallelLogins);
  const found = await Promise.all(records.map((record) => limit(findLockout, ports, record, signal)));
  const lockouts = new Map<NodeName, Lockout>();
  for (const [index, { name }] of records.entries()) if (found[index]) lockouts.set(name, found[index]);
  return lockouts;
}

async function findLockout(ports: LockoutPorts, record: NodeRecord, signal: AbortSignal): Promise<Lockout | null> {
  const lockout = await withOldConnection(ports, record, await findRefusal(ports, record, signal));
  if (lockout?.mayBeBooting !== true) return lockout;
  const log = await ports.hypervisor.watchConsole(vmTarget(ports.layout, record), AbortSignal.abort(), () => undefined);
  return readBootProgress(log).isUp ? lockout : null;
}

/** Tries a new login to a guest that is known to be up. Later steps can still use its open connections. */
export async function findRefusal(
  ports: LockoutPorts,
  record: NodeRecord,
  signal: AbortSignal,
): Promise<Lockout | null> {
  let lockout = await tryLogin(ports, record, signal);
  for (const delayMs of closedPortRetryDelaysMs) {
    if (lockout?.cause !== 'closed_port') break;
    await ports.clock.sleep(delayMs, signal);
    lockout = await tryLogin(ports, record, signal);
  }
  return lockout;
}

/** Tries one new login. If the guest refuses it, reserves an open connection for the repair. */
export async function diagnoseLogin(
  ports: LockoutPorts,
  record: NodeRecord,
  signal: AbortSignal,
): Promise<Lockout | null> {
  return withOldConnection(ports, record, await tryLogin(ports, record, signal));
}

/** Returns null if the login and sudo work, and also if the guest may only be slow. */
async function tryLogin(ports: LockoutPorts, record: NodeRecord, signal: AbortSignal): Promise<Lockout | null> {
  const target = guestTarget(record);
  if (!target.ok || signal.aborted) return null;
  const login = await ports.guest.tryNewLogin(target.value, signal);
  if (login === 'accepted') return null;
  return login === 'inconclusive' ? findFilteredPort(ports, record, target.value, signal) : login;
}

async function withOldConnection(
  { guest }: LockoutPorts,
  record: NodeRecord,
  lockout: Lockout | null,
): Promise<Lockout | null> {
  if (lockout === null || isSudoRefusal(lockout) || lockout.cause === 'host_key') return lockout;
  const target = guestTarget(record);
  const hasOpenConnection = target.ok && (await guest.keepOldConnection(target.value));
  return hasOpenConnection ? { ...lockout, hasOpenConnection, mayBeBooting: false } : lockout;
}

/** However slow its SSH server is, a running kernel completes the TCP handshake. */
async function findFilteredPort(
  { hypervisor, layout }: LockoutPorts,
  record: NodeRecord,
  { user }: GuestTarget,
  signal: AbortSignal,
): Promise<Lockout | null> {
  const unanswered = signal.aborted ? [] : await hypervisor.unansweredPorts(vmTarget(layout, record));
  if (![standardSshPort, ...guestSshPorts(record)].every((port) => unanswered.includes(port))) return null;
  return { cause: 'filtered_port', user, detail: 'the guest does not answer connection requests', mayBeBooting: true };
}
