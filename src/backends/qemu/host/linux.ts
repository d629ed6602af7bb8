// The Linux facilities that virtiofsd needs: the socket table, and user namespaces in which a guest's login user has the
// IDs of the host user.
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { attempt } from '../../../core/base/primitives.ts';
import type { HostId, HostIds, LoginIds } from '../../../core/shares/model.ts';

export interface CommandLine {
  readonly executable: string;
  readonly argv: readonly string[];
}

/** The number of valid user or group IDs. */
export const idCount = 2 ** 32 - 1;

/**
 * Only a process outside a namespace can write its maps, so a helper holds the namespace until they are written. The
 * shell then enters it and keeps its PID. Root writes each map itself, in the single write that the kernel allows.
 */
const enterScript = String.raw`set -e
coproc unshare --user sh -c 'echo; read -r _'
holder=$!
read -r -u "$COPROC"
map() {
  if [ "$EUID" = 0 ]; then printf '%s %s %s\n' $2 | dd obs=4096 status=none of="/proc/$holder/$1_map"
  else "new$1map" "$holder" $2; fi
}
map uid "$1"
map gid "$2"
exec 4<"/proc/$holder/ns/user"
kill "$holder"
wait "$holder" 2>/dev/null || :
shift 2
exec nsenter --user=/proc/self/fd/4 -- "$@"`;

/** Maps the login user to the host user, and the other guest IDs to IDs that the host user controls. */
export function withMappedIds(command: CommandLine, host: HostIds, login: LoginIds): CommandLine {
  const maps = [idMap(host.user, login.uid), idMap(host.group, login.gid)];
  return bashCommand(enterScript, [...maps, command.executable, ...command.argv]);
}

/** Maps only the host user, to root. This needs no subordinate IDs. */
export function asNamespaceRoot({ executable, argv }: CommandLine): CommandLine {
  return { executable: 'unshare', argv: ['--user', '--map-root-user', '--', executable, ...argv] };
}

export function bashCommand(script: string, args: readonly string[]): CommandLine {
  // Without --norc, bash reads ~/.bashrc when its standard input is a socket.
  return { executable: 'bash', argv: ['--norc', '-c', script, 'bash', ...args] };
}

/** Returns triples of the first guest ID, the first host ID and the length of a range. */
function idMap({ id, subordinate }: HostId, login: number): string {
  const [low, high] = [Math.min(id, login), Math.max(id, login)];
  const others =
    subordinate === null
      ? [
          // Root swaps the two IDs and keeps the rest.
          [id, login, id === login ? 0 : 1],
          [0, 0, low],
          [low + 1, low + 1, high - low - 1],
          [high + 1, high + 1, idCount - high - 1],
        ]
      : [
          [0, subordinate.start, Math.min(login, subordinate.count)],
          [login + 1, subordinate.start + login, subordinate.count - login],
        ];
  return [[login, id, 1], ...others.filter(([, , count = 0]) => count > 0)].flat().join(' ');
}

/** Returns the IDs of the current user, or null for an ordinary user who has no subordinate IDs. */
export async function readHostIds(): Promise<HostIds | null> {
  const [uid, gid] = [process.getuid?.() ?? 0, process.getgid?.() ?? 0];
  if (uid === 0) return { user: { id: uid, subordinate: null }, group: { id: gid, subordinate: null } };
  const [users, groups] = await Promise.all([readSubordinateIds('/etc/subuid'), readSubordinateIds('/etc/subgid')]);
  if (users === null || groups === null) return null;
  return { user: { id: uid, subordinate: users }, group: { id: gid, subordinate: groups } };
}

async function readSubordinateIds(file: string): Promise<HostId['subordinate']> {
  try {
    const { username, uid } = userInfo();
    const [largest = null] = [...(await readFile(file, 'utf8')).matchAll(/^([^:\n]+):(\d+):(\d+)$/gmu)]
      .filter(([, owner]) => owner === username || owner === String(uid))
      .map(([, , start, count]) => ({ start: Number(start), count: Number(count) }))
      .sort((a, b) => b.count - a.count);
    return largest;
  } catch {
    // The file or the user's account entry is missing.
    return null;
  }
}

/** Ubuntu 24.04 and later grant user namespaces only to programs whose AppArmor profile allows them. */
export function isRestrictedByAppArmor(): boolean {
  return readKernelFile('/proc/sys/kernel/apparmor_restrict_unprivileged_userns').trim() === '1';
}

/** Opening a file by its handle needs CAP_DAC_READ_SEARCH, which root often lacks in a container. */
export function canOpenFileHandles(): boolean {
  const capDacReadSearch = 1n << 2n;
  const effective = /^CapEff:\s*([0-9a-f]+)$/mu.exec(readKernelFile('/proc/self/status'))?.[1] ?? '0';
  return (BigInt(`0x${effective}`) & capDacReadSearch) !== 0n;
}

/** virtiofsd raises its soft limit to this hard limit. */
export function readOpenFileLimit(): number | null {
  const limit = /^Max open files +\d+ +(\d+)/mu.exec(readKernelFile('/proc/self/limits'))?.[1];
  return limit === undefined ? null : Number(limit);
}

function readKernelFile(path: string): string {
  return attempt(() => readFileSync(path, 'utf8')) ?? '';
}

/** Asks the kernel, because a socket file may be stale and a test connection would use up virtiofsd's only session. */
export async function isListening(socket: string): Promise<boolean> {
  const acceptsConnections = '00010000';
  // The path is the rest of the line, and may contain spaces.
  const rows = (await readFile('/proc/net/unix', 'utf8')).matchAll(/^(?:\S+ +){3}(\S+)(?: +\S+){3} (.*)$/gmu);
  return [...rows].some(([, flags, path]) => path === socket && flags === acceptsConnections);
}
