// Finds, starts and stops virtiofsd, which serves one shared directory to one VM. Supports both the legacy C version
// that ships with QEMU and the standalone Rust version.
import { once } from 'node:events';
import { chmodSync, renameSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { basename, dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeFailure } from '../../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { firstOrdinaryIds, type ShareProcess, type ShareServer } from '../../../core/spec/shares.ts';
import type { ProcessIdentity } from '../../../core/state/process-identity.ts';
import type { PresentProcess, Processes } from '../../../ports/host.ts';
import { findTool } from '../host/capabilities.ts';
import { ensureSocketDirectory, type QemuHost } from '../files.ts';
import { type DetachedProcess, failedCommand, spawnDetached, type SpawnedProgram } from '../process/launch.ts';
import {
  asNamespaceRoot,
  canOpenFileHandles,
  type CommandLine,
  isListening,
  isRestrictedByAppArmor,
  readHostIds,
  withMappedIds,
} from '../host/linux.ts';
import { sendSignal, waitForProcessExit } from '../process/stop.ts';
import { sandboxOptions, serverTitle, shareCommand, socketArgument } from './virtiofsd-args.ts';

const launchTimeoutMs = 30_000;
const signalTimeoutMs = 5_000;
const pollMs = 20;
/** The Rust server logs this line only after it has entered its sandbox. */
const readyMessage = 'Waiting for vhost-user socket connection';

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
  const listening = await waitUntilReady(child, async () => {
    // An inherited socket is listening before the server has started.
    if (program.inheritsSocket) return child.stderr().includes(readyMessage);
    if (share.server.kind === 'rust' && !child.stderr().includes(readyMessage)) return false;
    const isRunning = findShareProcesses(share.socket, processes).some(({ identity }) => identity.pid === child.pid);
    return isRunning && (await isListening(share.socket));
  });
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

/** Detects the implementation and its optional features from `virtiofsd --help`. */
export function readShareServer(found: InstalledServer, help: string): Omit<ShareServer, 'mapping'> {
  const kind = help.includes('--shared-dir') ? 'rust' : 'c';
  return {
    ...found,
    kind,
    supportsReadonly: /(?:^|\s)--readonly\b/mu.test(help),
    supportsUncachedMmap: help.includes('--allow-mmap'),
    // Migration is older than ID translation, which marks 1.13: the version that it has been tested with.
    supportsMigration: help.includes('--migration-verify-handles') && help.includes('--translate-uid'),
    supportsFileHandles: help.includes('--inode-file-handles') && found.asRoot && canOpenFileHandles(),
  };
}

/**
 * Prefers the server's own sandbox, because AppArmor may grant user namespaces to virtiofsd but not to unshare. That
 * sandbox mounts procfs, which many containers forbid, so unshare remains as a fallback.
 */
async function probeTranslation(host: QemuHost, server: Omit<ShareServer, 'mapping'>): Promise<Result<ShareServer>> {
  if (server.asRoot) return ok({ ...server, mapping: { kind: 'translate' } });
  const user = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  // The server enters its sandbox and then exits, because its standard input is not a listening socket.
  const direct = await host.programs.run({
    executable: server.executable,
    arguments: ['--fd=0', `--shared-dir=${dirname(server.executable)}`, '--readonly', ...sandboxOptions(user)],
    accept: [0, 1],
    timeoutMs: probeTimeoutMs,
  });
  if (direct.ok && direct.value.stderr.includes(readyMessage))
    return ok({ ...server, mapping: { kind: 'translate', ownNamespace: user } });
  const confined = await probeConfined(host, server, asNamespaceRoot);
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
  { executable: server, asRoot }: InstalledServer,
  confine: (command: CommandLine) => CommandLine,
): Promise<Result<string>> {
  const help = await probe(host, confine({ executable: 'unshare', argv: ['--mount', server, '--help'] }));
  if (help.ok) return help;
  const problems = help.failures.map((each) =>
    each.reason === 'command_failed' && each.command.stderr !== ''
      ? each.command.stderr.trim().split('\n')[0]
      : describeFailure(each).message,
  );
  const appArmor = !asRoot && isRestrictedByAppArmor();
  return fail(failure('share_needs_root', { server, problem: problems.join('; '), appArmor }));
}

async function probe({ programs }: QemuHost, { executable, argv }: CommandLine): Promise<Result<string>> {
  const result = await programs.run({ executable, arguments: argv, timeoutMs: probeTimeoutMs });
  return result.ok ? ok(result.value.stdout) : result;
}
