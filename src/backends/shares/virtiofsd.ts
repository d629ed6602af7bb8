// Starts and stops virtiofsd, which serves one shared directory to one VM. Supports both the legacy C version that ships
// with QEMU and the standalone Rust version.
import { once } from 'node:events';
import { chmodSync, renameSync, rmSync } from 'node:fs';
import { unlink } from 'node:fs/promises';
import { createServer } from 'node:net';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ShareProcess } from '../../core/shares/model.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { PresentProcess, Processes } from '../../ports/host.ts';
import { ensureSocketDirectory } from '../process/runtime-files.ts';
import { sendSignal, waitForProcessExit } from '../process/signals.ts';
import { type DetachedProcess, failedCommand, spawnDetached, type SpawnedProgram } from '../process/spawn.ts';
import type { QemuHost } from '../qemu/files.ts';
import { isListening } from '../qemu/host/linux.ts';
import { serverTitle, shareCommand, socketArgument } from './virtiofsd-args.ts';
import { readyMessage } from './virtiofsd-probe.ts';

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
  // The Rust server leaves this file behind.
  await Promise.allSettled(sockets.map((socket) => unlink(`${socket}.pid`)));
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
