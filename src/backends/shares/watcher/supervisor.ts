// Starts, queries and stops the watcher of a VM.
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { watcherSocket } from '../../../core/spec/vm.ts';
import { labPaths } from '../../../core/state/paths.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import type { Processes } from '../../../ports/host.ts';
import type { ShareWatchers, WatcherConfig, WatcherReport } from '../../../ports/shares.ts';
import { poll, sendRequest } from '../../control-socket.ts';
import { failedCommand, spawnDetached } from '../../process/spawn.ts';
import { sendSignal, waitForProcessExit } from '../../process/signals.ts';
import { reportSchema, upkeepReplySchema, watcherFlag, watcherScript } from './protocol.ts';

const launchTimeoutMs = 30_000;
const exitTimeoutMs = 5_000;
/** Each exceeds the time for which the watcher itself waits. */
const replyTimeoutsMs = { start: 5_000, hold: 35_000, flush: 6_000, inspect: 20_000 };
const upkeepTimeoutMs = 6_000;
/** The garbage of the first scan would otherwise double the memory for a large tree. */
const nodeOptions = ['--optimize-for-size'];

interface WatcherHost {
  readonly processes: Processes;
  /** The directory of the bundles. */
  readonly bundles: string;
}

export function createShareWatchers(host: WatcherHost): ShareWatchers {
  return {
    start: (target, config) => startWatcher(target, config, host),
    async hold(target) {
      await request(target, 'hold', { pid: process.pid });
    },
    async flush(target) {
      await request(target, 'flush');
    },
    async runUpkeep(target, tasks) {
      const reply = await sendRequest(watcherSocket(target.sockets), { kind: 'upkeep', tasks }, upkeepTimeoutMs);
      return upkeepReplySchema.safeParse(reply).data?.isDone === true;
    },
    inspect: (target) => request(target, 'inspect'),
    stop: (target) => stopWatcher(target, host),
  };
}

async function startWatcher(target: VmTarget, config: WatcherConfig, host: WatcherHost): Promise<Result<void>> {
  const configure = () => request(target, 'start', { config });
  if ((await configure()) !== null) return ok(undefined);
  await stopWatcher(target, host);
  const program = {
    executable: process.execPath,
    argv: [...nodeOptions, join(host.bundles, watcherScript), watcherFlag, watcherSocket(target.sockets)],
    logFile: labPaths.qemuLog(dirname(target.rootDisk)),
  };
  const spawned = spawnDetached(program);
  if (!spawned.ok) return spawned;
  const child = spawned.value;
  try {
    if (await poll(configure, launchTimeoutMs, () => child.exit() === null)) return ok(undefined);
    const command = { ...failedCommand(program, child), name: 'share watcher' };
    child.kill();
    return fail(failure('command_failed', { command }));
  } finally {
    child.release();
  }
}

async function stopWatcher(target: VmTarget, { processes }: WatcherHost): Promise<void> {
  const socket = watcherSocket(target.sockets);
  if (!existsSync(socket)) return;
  const found = processes
    .findByArguments([watcherFlag, socket])
    .filter(({ argv }) => argv.some((arg) => basename(arg) === watcherScript));
  for (const { identity } of found) {
    // The watcher leads a process group, which includes its ssh.
    if (processes.checkLiveness(identity) === 'alive') sendSignal(-identity.pid, 'SIGKILL');
    await waitForProcessExit(identity, processes, exitTimeoutMs);
  }
  // A socket that cannot be deleted matters only to the next launch, which reports it.
  await rm(socket).catch(() => undefined);
}

async function request(
  target: VmTarget,
  kind: keyof typeof replyTimeoutsMs,
  fields: object = {},
): Promise<WatcherReport | null> {
  const reply = await sendRequest(watcherSocket(target.sockets), { kind, ...fields }, replyTimeoutsMs[kind]);
  return reportSchema.safeParse(reply).data ?? null;
}
