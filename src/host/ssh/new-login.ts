// Tests whether a guest still accepts a new login, which a pooled connection cannot show.
import { type Lockout, readLoginRefusal, readSudoRefusal } from '../../core/guest/lockout.ts';
import { sshErrorStatus } from '../../core/guest/ssh.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import { type GuestDependencies, runSsh, sshRequest } from './exec.ts';

/** Longer than the 6 s after which QEMU repeats a connection request. */
const connectTimeoutSeconds = 10;
const timeoutMs = 60_000;
const maxStdoutBytes = 64 * 1024;
/** At the log level ERROR, ssh can report this failure with no message. */
const noCommonKeyExchange = /^\s*$|no matching key exchange/u;

export async function tryNewLogin(
  deps: GuestDependencies,
  target: GuestTarget,
  signal: AbortSignal,
): Promise<Lockout | 'accepted' | 'inconclusive'> {
  const logIn = (isFast: boolean): ReturnType<typeof runSsh> => {
    const request = sshRequest(deps, target, ['sudo', '-n', 'true'], { connectTimeoutSeconds, isFast });
    return runSsh(deps, { ...request, timeoutMs, maxStdoutBytes, signal });
  };
  let session = await logIn(true);
  if (session.ok && session.value.exitStatus === sshErrorStatus && noCommonKeyExchange.test(session.value.stderr))
    session = await logIn(false);
  if (!session.ok) return 'inconclusive';
  const { exitStatus, stdout, stderr } = session.value;
  if (exitStatus === 0) return 'accepted';
  const refusal = readLoginRefusal(target.user, `${stdout}\n${stderr}`) ?? readSudoRefusal(target.user, stderr);
  return refusal ?? (exitStatus === sshErrorStatus ? 'inconclusive' : 'accepted');
}
