// Starts a user's session in the guest directory that matches the host's working directory.
import { posix } from 'node:path';
import { isAtOrBelow } from '../base/paths.ts';
import { guestFiles } from '../checkouts/model.ts';
import { escapeMountPath } from '../shares/model.ts';
import { remoteCommand } from './ssh.ts';

/** A share with `workdir: true`. */
export interface WorkdirShare {
  readonly host: string;
  readonly guest: string;
  /** Where `guest` leads, if it is a link or lies behind one. */
  readonly samePath?: string;
  /** Null for a private checkout. */
  readonly tag: string | null;
  /** Why the guest's mount does not lead to the host directory until the node restarts. */
  readonly problem?: string;
}

/** That of `env --chdir` for an unusable directory. */
const failureStatus = 125;

/** Finds the innermost share that contains a directory. No path may contain a link. */
export function findWorkdirShare<Share extends Pick<WorkdirShare, 'host'>>(
  shares: readonly Share[],
  directory: string,
): Share | undefined {
  const enclosing = shares.filter(({ host }) => isAtOrBelow(directory, host));
  return enclosing.sort((a, b) => b.host.length - a.host.length)[0];
}

/**
 * Shell text that enters the directory or ends the session. Bash checks the mount itself,
 * because a new process would add a quarter to the time of a short command in an emulated guest.
 */
export function enterWorkdir({ host, guest, samePath, tag }: WorkdirShare, directory: string): string {
  const quote = (text: string): string => remoteCommand([text]);
  const message = quote(
    tag === null
      ? `paddock: the node has not received its checkout ${guest} yet. Run up in this lab`
      : `paddock: the share ${guest} is not mounted. Run up in this lab. If that cannot mount it, doctor checks the host`,
  );
  // The last mount at a path hides the others.
  const isAt = (path: string): string =>
    `case \${_mounts% ${quote(escapeMountPath(path))} *} in *${tag ?? ''}) ;; *) false ;; esac`;
  const isMounted = samePath === undefined ? isAt(guest) : `${isAt(samePath)} || ${isAt(guest)}`;
  const lacks = quote(
    'paddock: the private checkout lacks this directory of the host. Run the command from its top directory',
  );
  const explain = tag === null ? ` || ! echo ${lacks} >&2` : '';
  const enter = (root: string): string =>
    `cd ${quote(posix.resolve(root, posix.relative(host, directory)))}${explain} || exit ${failureStatus}; `;
  const isPresent =
    tag === null
      ? `test -e ${quote(guestFiles(guest).marker)}`
      : `[ -n "$BASH_VERSION" ] && _mounts=$(</proc/self/mounts) || _mounts=$(cat /proc/self/mounts); ${isMounted}`;
  return [
    `${isPresent} || ! printf '%s\\n' ${message} >&2 || exit ${failureStatus}; `,
    enter(guest),
    // Guest setup has warned if it could not show the share there.
    samePath === undefined ? '' : `! test ${quote(samePath)} -ef ${quote(guest)} || ${enter(samePath)}`,
  ].join('');
}
