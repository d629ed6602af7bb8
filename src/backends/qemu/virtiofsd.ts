// Finds, starts and stops virtiofsd, which serves one shared directory to one VM. Supports both the legacy C version
// that ships with QEMU and the standalone Rust version.
import { once } from 'node:events';
import { chmodSync, renameSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeFailure } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { firstOrdinaryIds, type LoginIds, type ShareProcess, type ShareServer } from '../../core/spec/shares.ts';
import type { ProcessIdentity } from '../../core/state/model.ts';
import type { PresentProcess, Processes } from '../../ports/host.ts';
import { findTool } from './capabilities.ts';
import { ensureSocketDirectory, type QemuHost } from './files.ts';
import { type DetachedProcess, failedCommand, spawnDetached, type SpawnedProgram } from './launch.ts';
import {
  asNamespaceRoot,
  bashCommand,
  type CommandLine,
  idCount,
  isListening,
  readHostIds,
  withMappedIds,
} from './linux.ts';
import { sendSignal, waitForProcessExit } from './stop.ts';

const launchTimeoutMs = 30_000;
const signalTimeoutMs = 5_000;
const pollMs = 20;

/** Starts a server and waits until it listens. The socket must not have a server already. */
export async function launchShareServer(
  share: ShareProcess,
  { processes, searchPath }: QemuHost,
): Promise<Result<ProcessIdentity>> {
  const directory = ensureSocketDirectory(share.socket);
  if (!directory.ok) return directory;
  const program = { ...shareCommand(share), logFile: share.logFile, searchPath };
  const spawned = program.inheritsSocket ? await spawnWithSocket(program, share.socket) : spawnDetached(program);
  if (!spawned.ok) return spawned;
  const child = spawned.value;
  const listening = await waitUntilReady(child, async () =>
    // An inherited socket is listening before the server has started.
    program.inheritsSocket
      ? child.stderr().includes('Waiting for vhost-user socket connection')
      : findShareProcesses(share.socket, processes).some(({ identity }) => identity.pid === child.pid) &&
        (await isListening(share.socket)),
  );
  const observed = processes.inspect(child.pid);
  if (listening && observed.kind === 'present') {
    child.release();
    return ok(observed.identity);
  }
  child.kill();
  // Name virtiofsd in the error even if it was started through unshare.
  const command = { ...failedCommand(program, child), name: basename(share.server.executable) };
  child.release();
  return fail(failure('command_failed', { command }));
}

/** Passes a listening socket as standard input, which also puts it in the blocking mode that the server needs. */
async function spawnWithSocket(program: SpawnedProgram, socket: string): Promise<Result<DetachedProcess>> {
  // Closing the listener deletes the path that it was bound to. The temporary path is no longer than the final path.
  const temporary = socket.replace(/fs(\d+)$/u, 'ft$1');
  const listener = createServer();
  try {
    rmSync(temporary, { force: true });
    await once(listener.listen(temporary), 'listening');
    chmodSync(temporary, 0o600);
    renameSync(temporary, socket);
    // Node has no public accessor for the descriptor of a server.
    const { fd } = Reflect.get(listener, '_handle') as { readonly fd: number };
    return spawnDetached({ ...program, stdin: fd });
  } catch (error) {
    const stderr = `cannot listen on ${socket}: ${String(error)}`;
    const command = { name: 'virtiofsd', argv: program.argv, exitStatus: null, signal: null, timedOut: false, stderr };
    return fail(failure('command_failed', { command }));
  } finally {
    listener.close();
  }
}

async function waitUntilReady(child: DetachedProcess, isReady: () => Promise<boolean>): Promise<boolean> {
  const deadline = performance.now() + launchTimeoutMs;
  while (child.exit() === null && performance.now() < deadline) {
    if (await isReady()) return true;
    await Promise.race([sleep(pollMs), child.exited]);
  }
  return false;
}

/** Terminates all servers of these sockets, including those left by an interrupted command. */
export async function stopShareServers(sockets: readonly string[], processes: Processes): Promise<Result<void>> {
  const terminated = await Promise.all(sockets.map((socket) => terminateServers(socket, processes)));
  const remaining = sockets.filter((_, index) => terminated[index] !== true);
  return remaining.length === 0 ? ok(undefined) : fail(failure('share_server_left', { sockets: remaining }));
}

async function terminateServers(socket: string, processes: Processes): Promise<boolean> {
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const found = findShareProcesses(socket, processes);
    for (const { identity } of found) sendSignal(identity.pid, signal);
    const gone = await Promise.all(
      found.map(({ identity }) => waitForProcessExit(identity, processes, signalTimeoutMs)),
    );
    if (gone.every((isGone) => isGone) && findShareProcesses(socket, processes).length === 0) return true;
  }
  return false;
}

/** Finds a socket's servers. The program's name is checked too, because a grep for the socket has the same argument. */
export function findShareProcesses(socket: string, processes: Processes): readonly PresentProcess[] {
  const candidates = [socketArgument(socket), serverTitle(socket)].flatMap((each) => processes.findByArguments([each]));
  return candidates.filter(({ argv, identity }) => {
    const programs = [identity.executable, argv[0]].map((path) => basename(path ?? '').replace(/ \(deleted\)$/u, ''));
    const isStarting = programs.includes('unshare') && (argv.includes('--mount') || argv.includes('--user'));
    return programs.includes('virtiofsd') || isStarting || argv.includes('--fd=3');
  });
}

const probeTimeoutMs = 10_000;

/** Finds virtiofsd, and tries to run it in the namespaces that a share would use. */
export async function findShareServer(host: QemuHost): Promise<Result<ShareServer>> {
  if (host.platform !== 'linux')
    return fail(failure('tool_missing', { tool: 'virtiofsd', packages: 'virtiofsd', linuxOnly: true }));
  const found = findTool('virtiofsd', host);
  if (!found.ok) return found;
  const installed = { executable: found.value, asRoot: process.getuid?.() === 0 };
  const helpCommand = { executable: found.value, argv: ['--help'] };
  // The C version drops its groups before parsing options, so even --help can fail without root.
  const help = await probe(host, helpCommand);
  if (!help.ok && installed.asRoot) return help;
  const mapped =
    help.ok && help.value.includes('--translate-uid')
      ? await probeTranslation(host, readShareServer(installed, help.value))
      : await probeNamespace(host, installed);
  if (mapped.ok || !help.ok) return mapped;
  const server = readShareServer(installed, help.value);
  if (server.kind === 'c' && !server.asRoot) return mapped;
  return ok({ ...server, mapping: { kind: 'none', failures: mapped.failures } });
}

type InstalledServer = Pick<ShareServer, 'executable' | 'asRoot'>;

/** Detects the implementation and its read-only support from `virtiofsd --help`. */
export function readShareServer(found: InstalledServer, help: string): Omit<ShareServer, 'mapping'> {
  const kind = help.includes('--shared-dir') ? 'rust' : 'c';
  return { ...found, kind, supportsReadonly: /(?:^|\s)--readonly\b/mu.test(help) };
}

async function probeTranslation(host: QemuHost, server: Omit<ShareServer, 'mapping'>): Promise<Result<ShareServer>> {
  const confined = server.asRoot ? ok('') : await probeConfined(host, server, asNamespaceRoot);
  return confined.ok ? ok({ ...server, mapping: { kind: 'translate' } }) : confined;
}

async function probeNamespace(host: QemuHost, server: InstalledServer): Promise<Result<ShareServer>> {
  const ids = await readHostIds();
  if (ids === null) {
    const problem = 'this user has no range in /etc/subuid and /etc/subgid';
    return fail(failure('share_needs_root', { server: server.executable, problem }));
  }
  const helper = findTool('newuidmap', host);
  if (!helper.ok && !server.asRoot) return helper;
  const help = await probeConfined(host, server, (command) => withMappedIds(command, ids, firstOrdinaryIds));
  return help.ok ? ok({ ...readShareServer(server, help.value), mapping: { kind: 'namespace', ids } }) : help;
}

/** Also creates a mount namespace, because AppArmor may allow a user namespace but deny its capabilities. */
async function probeConfined(
  host: QemuHost,
  { executable: server }: InstalledServer,
  confine: (command: CommandLine) => CommandLine,
): Promise<Result<string>> {
  const help = await probe(host, confine({ executable: 'unshare', argv: ['--mount', server, '--help'] }));
  if (help.ok) return help;
  const problems = help.failures.map((each) =>
    each.reason === 'command_failed' && each.command.stderr !== ''
      ? each.command.stderr.trim().split('\n')[0]
      : describeFailure(each).message,
  );
  return fail(failure('share_needs_root', { server, problem: problems.join('; ') }));
}

async function probe({ programs }: QemuHost, { executable, argv }: CommandLine): Promise<Result<string>> {
  const result = await programs.run({ executable, arguments: argv, timeoutMs: probeTimeoutMs });
  return result.ok ? ok(result.value.stdout) : result;
}

interface ShareCommand extends CommandLine {
  /** The command expects a listening socket as its standard input, instead of creating the socket. */
  readonly inheritsSocket?: true;
}

/** Builds the server's command line. The server exits by itself when its VM does. */
export function shareCommand(share: ShareProcess): ShareCommand {
  const { server, login, socket } = share;
  const { executable, mapping, asRoot } = server;
  const serverCommand = (options: readonly string[]): CommandLine =>
    enforceReadOnly(share, { executable, argv: serverArgv(share, socketArgument(socket), options) });
  if (login === null || mapping.kind === 'none') return serverCommand(asRoot ? [] : ['--sandbox=none']);
  const chroot = server.kind === 'c' ? ['-o', 'sandbox=chroot'] : ['--sandbox=chroot'];
  if (mapping.kind === 'translate') {
    const options = translateOptions(server, login);
    return asRoot ? serverCommand(options) : asNamespaceRoot(serverCommand([...chroot, ...options]));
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
function socketArgument(socket: string): string {
  return `--socket-path=${socket}`;
}

/** The first argument of a server that inherits its socket, and therefore has no socket argument. */
function serverTitle(socket: string): string {
  return `virtiofsd ${socketArgument(socket)}`;
}

function serverArgv({ server, source, readonly }: ShareProcess, listen: string, options: readonly string[]): string[] {
  // Commas separate the options of -o, and a backslash escapes the next character.
  if (server.kind === 'c') return ['-f', listen, '-o', `source=${source.replaceAll(/[\\,]/gu, '\\$&')}`, ...options];
  return [listen, `--shared-dir=${source}`, ...options, ...(readonly && server.supportsReadonly ? ['--readonly'] : [])];
}

/** The server sees the host user as ID 0. An ordinary user has no other ID, so every guest user writes as that ID. */
function translateOptions({ asRoot }: ShareServer, login: LoginIds): readonly string[] {
  return (['uid', 'gid'] as const).flatMap((kind) => {
    const id = String(login[kind]);
    const rules = asRoot ? [`map:${id}:0:1`] : [`squash-guest:0:0:${String(idCount)}`, `host:0:${id}:1`];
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
