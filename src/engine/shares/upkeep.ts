// Gathers the host's facts for the upkeep of a node's shares, and runs that upkeep.
import {
  configureGit,
  openFileTasks,
  setupUpkeepCommand,
  upkeepCommand,
  type UpkeepTask,
  upkeepTasks,
} from '../../core/shares/upkeep.ts';
import { remoteCommand } from '../../core/guest/ssh.ts';
import { hasWatcher } from '../../core/shares/watch.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { guestTarget, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { replacedSourceWarnings, runningCache, shareServerWarnings } from './inspect.ts';

/** The number of directories in which to look for repositories. A command must not wait for a large share. */
const searchLimits = { command: 100, setup: 20_000 };
const timeoutMs = 120_000;

/** Creates the mount points that the host has deleted, and lets a watcher do the rest. Returns the tasks that remain. */
export async function tasksBeforeCommand(ports: EnginePorts, record: NodeRecord): Promise<readonly UpkeepTask[]> {
  const watched = hasWatcher(record.spec) ? vmTarget(ports.layout, record) : null;
  if (watched !== null) await ports.shareWatchers.flush(watched);
  const tasks = await findTasks(ports, record, searchLimits.command);
  // Guest setup has normally done this one.
  if (tasks.every((task) => task === configureGit)) return [];
  if (watched === null) return tasks;
  if (await ports.shareWatchers.runUpkeep(watched, tasks)) return [];
  // A watcher that is not working has refreshed no open file.
  const shares = record.spec.shares.filter(({ guest, watch }) => watch === true && tasks.includes(`fresh:${guest}`));
  return [...tasks, ...shares.flatMap(openFileTasks)];
}

/** For work that does not start from `GuestTarget.upkeep`. A guest that does not answer is left to that work. */
export async function prepareShares(ports: EnginePorts, record: NodeRecord, signal: AbortSignal): Promise<void> {
  const tasks = await tasksBeforeCommand(ports, record);
  if (tasks.length === 0) return;
  await runInGuest(ports, record, upkeepCommand(await ports.guest.readScript('share-upkeep'), tasks), signal);
}

/** Serves the programs that Paddock does not start, such as an editor's server. Also deletes old placeholders. */
export async function finishShareSetup(ports: EnginePorts, record: NodeRecord, signal: AbortSignal): Promise<void> {
  const all = await findTasks(ports, record, searchLimits.setup);
  const tasks = all.filter((task) => !/^(?:fresh|open):/u.test(task));
  if (tasks.length === 0) return;
  const functions = await ports.guest.readScript('prune-placeholders');
  await runInGuest(ports, record, setupUpkeepCommand(functions, tasks, record.spec.shares), signal);
}

async function findTasks(ports: EnginePorts, record: NodeRecord, limit: number): Promise<readonly UpkeepTask[]> {
  const { shares } = record.spec;
  if (shares.length === 0) return [];
  // Any use of a share without a server would hang, and a replaced directory is not the one that the guest has.
  const broken = [...shareServerWarnings(ports, record), ...(await replacedSourceWarnings(ports, record))];
  const unusable = [...broken.map((each) => ('guest' in each ? each.guest : '')), ...(record.guest?.unmounted ?? [])];
  const facts = [];
  for (const [index, share] of shares.entries()) {
    if (unusable.includes(share.guest)) continue;
    facts.push({
      share,
      isCached: runningCache(ports, record, index) !== null,
      mountPoints: ports.shareServers.createMountPoints(share.host, share.guestDirs ?? [], { withParents: false }),
      gitDirectories: ports.shareServers.findGitDirectories(share.host, limit),
    });
  }
  return upkeepTasks(shares, facts);
}

/** The command travels on standard input, which has no limit on its length. */
async function runInGuest(
  { guest, events }: EnginePorts,
  record: NodeRecord,
  command: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const target = guestTarget(record);
  if (!target.ok) return;
  await guest.capture(target.value, {
    command: ['sh'],
    isInternal: true,
    stdin: Buffer.from(remoteCommand(command)),
    signal: AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]),
    onOutput({ from, text }) {
      if (from === 'stderr' && text.startsWith('paddock: ')) events.emit({ kind: 'note', text: text.slice(9).trim() });
      return Promise.resolve();
    },
  });
}
