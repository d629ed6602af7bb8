// Finds out whether a running guest has locked Paddock out, and tells that from a guest that is slow or booting.
import pLimit from 'p-limit';
import { shellQuote } from '../../core/base/text.ts';
import { readBootProgress } from '../../core/guest/boot-console.ts';
import { isSudoRefusal, type Lockout, withFindings } from '../../core/guest/lockout.ts';
import { showsFailedFileSystem } from '../../core/guest/unwritable.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { guestSshPorts, standardSshPort } from '../../core/state/ssh-ports.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import { guestTarget, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { readConsole } from './unwritable.ts';

export type LockoutPorts = Pick<EnginePorts, 'clock' | 'events' | 'guest' | 'hypervisor' | 'layout' | 'rootShell'>;

export const maxParallelLogins = 4;
/** A port is also closed while its server restarts. */
const closedPortRetryDelaysMs = [1000, 2000, 4000];

/** Call it after the user's code has run, while an old connection may still repair the guest. Returns the locked nodes. */
export async function warnAboutLockouts(
  ports: LockoutPorts,
  records: readonly NodeRecord[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const limit = pLimit(maxParallelLogins);
  const found = await Promise.all(records.map((record) => limit(findLockout, ports, record, signal)));
  for (const [index, { name: node }] of records.entries()) {
    const lockout = found[index];
    if (lockout) ports.events.emit({ kind: 'warning', node, warning: warning('guest_locked_out', { node, lockout }) });
  }
  return records.filter((_, index) => found[index]).map(({ name }) => name);
}

/** Tries a new login. Also returns null if the console explains the failure with a boot or a shutdown. */
export async function findLockout(
  ports: LockoutPorts,
  record: NodeRecord,
  signal: AbortSignal,
): Promise<Lockout | null> {
  const lockout = await withOldConnection(ports, record, await findRefusal(ports, record, signal));
  if (lockout === null) return null;
  if (lockout.mayBeBooting === true) {
    const log = await readConsole(ports, record);
    if (!readBootProgress(log).isUp && !showsFailedFileSystem(log)) return null;
  }
  return examineLockout(ports, record, lockout, signal);
}

/** Looks for the settings behind a lock-out, over an old connection or in the root shell. Changes nothing. */
export async function examineLockout(
  ports: LockoutPorts,
  record: NodeRecord,
  lockout: Lockout,
  signal: AbortSignal,
): Promise<Lockout> {
  const target = guestTarget(record);
  if (!target.ok || lockout.cause === 'host_key') return lockout;
  const script = await examinationScript(ports, record, lockout);
  if (lockout.hasOpenConnection === true) {
    const examined = withFindings(lockout, await ports.guest.queryOldConnection(target.value, script, signal));
    if (examined !== null) return examined;
  }
  const output = await ports.rootShell.query(vmTarget(ports.layout, record), script, signal);
  const examined = output.ok ? withFindings(lockout, `${output.value}\nconsole`) : null;
  if (examined !== null) return examined;
  // No program starts once an XFS root has shut down.
  if (lockout.cause === 'closed_port' && showsFailedFileSystem(await readConsole(ports, record)))
    return { ...lockout, mayBeBooting: false, findings: [{ kind: 'disk_errors', words: [] }] };
  const lacksShell =
    !output.ok &&
    output.failures.some((each) => each.reason === 'root_shell_unavailable' && each.problem !== 'no_answer');
  return { ...lockout, access: lacksShell ? 'serial_console' : 'root_console' };
}

async function examinationScript(
  { guest }: LockoutPorts,
  record: NodeRecord,
  { cause, user }: Lockout,
): Promise<string> {
  const loginKey = cause === 'login_key' ? await guest.loginKey() : null;
  const [, key = ''] = loginKey?.ok === true ? loginKey.value.split(' ') : [];
  const sshPorts = [...guestSshPorts(record), standardSshPort].map(String);
  return `set -- ${shellQuote([cause, user, key, ...sshPorts])}\n${await guest.readScript('find-lockout')}`;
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
