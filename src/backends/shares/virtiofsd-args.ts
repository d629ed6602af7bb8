// Builds the command line of virtiofsd: its sandbox, ID mapping, cache mode and read-only mode.
import { type LoginIds, type ShareProcess, type ShareServer, usesFileHandles } from '../../core/shares/model.ts';
import { asNamespaceRoot, bashCommand, type CommandLine, idCount, withMappedIds } from '../qemu/host/linux.ts';

interface ShareCommand extends CommandLine {
  /** The command expects a listening socket as its standard input, instead of creating the socket. */
  readonly inheritsSocket?: true;
}

/**
 * When memory is loaded, the server reopens the guest's files by path. By default it would take a replaced file for the
 * original, and refuse the whole load if a file is gone. With these options, only the old descriptors of such files fail.
 */
const migrationOptions = ['--migration-verify-handles', '--migration-on-error=guest-error'];

const noSandbox = '--sandbox=none';

export const rootIds: LoginIds = { uid: 0, gid: 0 };

/** Builds the server's command line. The server exits by itself when its VM does. */
export function shareCommand(share: ShareProcess): ShareCommand {
  const { server, login, socket } = share;
  const { executable, mapping, sandbox, asRoot, user } = server;
  const serverCommand = (options: readonly string[]): CommandLine =>
    enforceReadOnly(share, { executable, argv: serverArgv(share, socketArgument(socket), options) });
  if (login === null || mapping.kind === 'none') {
    if (asRoot) return serverCommand([]);
    return serverCommand(sandbox.kind === 'own' ? sandboxOptions(user, user) : [noSandbox]);
  }
  const chroot = server.kind === 'c' ? ['-o', 'sandbox=chroot'] : ['--sandbox=chroot'];
  if (mapping.kind === 'translate') {
    const options = translateOptions(server, login);
    if (asRoot) return serverCommand(options);
    if (sandbox.kind === 'unshare') return asNamespaceRoot(serverCommand([...chroot, ...options]));
    return serverCommand([...(sandbox.kind === 'own' ? sandboxOptions(user, rootIds) : [noSandbox]), ...options]);
  }
  // A socket created inside the namespace would belong to another user, and the C version would need to write to /run.
  const argv = [serverTitle(socket), executable, ...serverArgv(share, '--fd=3', chroot)];
  const serve = bashCommand('exec -a "$@" 3<&0 4<&- </dev/null', argv);
  // As root, mount before entering the user namespace. `mount` is setuid, and inside the namespace its owner (root)
  // maps to the login user.
  const command = asRoot
    ? enforceReadOnly(share, withMappedIds(serve, mapping.ids, login))
    : withMappedIds(enforceReadOnly(share, serve), mapping.ids, login);
  return { ...command, inheritsSocket: true };
}

/** This argument is unique to a share, so it identifies the server in the process table. */
export function socketArgument(socket: string): string {
  return `--socket-path=${socket}`;
}

/** The first argument of a server that inherits its socket, and therefore has no socket argument. */
export function serverTitle(socket: string): string {
  return `virtiofsd ${socketArgument(socket)}`;
}

/** Makes the server create a user namespace in which the host user has the `inner` IDs. That needs no subordinate IDs. */
export function sandboxOptions({ uid, gid }: LoginIds, inner: LoginIds): readonly string[] {
  return ['--sandbox=namespace', `--uid-map=:${inner.uid}:${uid}:1:`, `--gid-map=:${inner.gid}:${gid}:1:`];
}

/** Locks stay inside the guest. The C server could pass them on, but it would then reject every blocking request. */
function serverArgv(share: ShareProcess, listen: string, options: readonly string[]): string[] {
  const { server, source, readonly } = share;
  const common = [...cacheOptions(share), ...(server.supportsMigration ? migrationOptions : []), ...options];
  // Commas separate the options of -o, and a backslash escapes the next character.
  if (server.kind === 'c') return ['-f', listen, '-o', `source=${source.replaceAll(/[\\,]/gu, '\\$&')}`, ...common];
  return [listen, `--shared-dir=${source}`, ...common, ...(readonly && server.supportsReadonly ? ['--readonly'] : [])];
}

/**
 * By default a guest trusts names and sizes for a second, so a running program can read new bytes at an old length. The
 * guest also remembers every file that it has seen, and each costs the server a descriptor. Disabling that cache solves
 * both problems.
 */
function cacheOptions({ server, cache }: ShareProcess): readonly string[] {
  // With only a timeout of 0, a program that holds a file open would miss an edit that keeps its size and time.
  if (server.kind === 'c') return ['-o', cache ? 'timeout=1' : 'cache=none'];
  if (!cache) return ['--cache=never', ...(server.supportsUncachedMmap ? ['--allow-mmap'] : [])];
  return usesFileHandles(server) ? ['--inode-file-handles=prefer'] : [];
}

/** In a sandbox, the server sees the host user as ID 0. An ordinary user has one ID, so every guest user writes as it. */
function translateOptions({ asRoot, sandbox, user }: ShareServer, login: LoginIds): readonly string[] {
  const own = sandbox.kind === 'none' ? user : rootIds;
  return (['uid', 'gid'] as const).flatMap((kind) => {
    const id = String(login[kind]);
    const rules = asRoot ? [`map:${id}:0:1`] : [`squash-guest:0:${own[kind]}:${idCount}`, `host:${own[kind]}:${id}:1`];
    return rules.map((rule) => `--translate-${kind}=${rule}`);
  });
}

/** Uses a read-only mount on the host if the server has no read-only mode, because a guest can remount a share. */
function enforceReadOnly({ source, readonly, server }: ShareProcess, command: CommandLine): CommandLine {
  if (!readonly || server.supportsReadonly) return command;
  const { executable, argv } = command;
  const script = 'mount --bind "$1" "$1" && mount -o remount,bind,ro "$1" && shift && exec "$@"';
  return {
    executable: '/usr/bin/unshare',
    argv: ['--mount', '--propagation', 'private', '/bin/sh', '-c', script, 'sh', source, executable, ...argv],
  };
}
