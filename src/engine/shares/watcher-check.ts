// The checks of `status --check` for a node with a watcher.
import { hasWatchedShares, hasWatcher } from '../../core/shares/watch.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import { guestTarget, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { upkeepWarnings } from './upkeep.ts';

const scriptTimeoutMs = 30_000;

/** The guest must answer. */
export async function watcherWarnings(
  ports: EnginePorts,
  record: NodeRecord,
  { state, signal }: { readonly state: LabState | null; readonly signal: AbortSignal },
): Promise<readonly Warning[]> {
  // An operation starts the watchers when it ends.
  if (state === null || !hasWatcher(state, record) || state.operation?.status === 'open') return [];
  const { name: node } = record;
  const report = await ports.shareWatchers.inspect(vmTarget(ports.layout, record));
  if (report === null) return [warning('share_watcher_stopped', { node, causes: [] })];
  const { loginProblem, exhaustedLimit, hasOverflowed, refused } = report;
  const warnings = [...upkeepWarnings(record, report.upkeep)];
  for (const each of report.unwatched) warnings.push(warning('share_directory_unwatched', { node, ...each }));
  if (loginProblem !== null) warnings.push(warning('share_watcher_disconnected', { node, problem: loginProblem }));
  if (exhaustedLimit !== null)
    warnings.push(warning('share_watch_limit', { node, side: 'host', setting: exhaustedLimit }));
  if (hasOverflowed) warnings.push(warning('share_events_lost', { node, refused: null }));
  if (refused !== null) warnings.push(warning('share_events_lost', { node, refused }));
  for (const setting of hasWatchedShares(record.spec) ? await findGuestLimits(ports, record, signal) : [])
    warnings.push(warning('share_watch_limit', { node, side: 'guest', setting }));
  return warnings;
}

/** The inotify settings whose limit a user of the guest has reached. */
async function findGuestLimits({ guest }: EnginePorts, record: NodeRecord, signal: AbortSignal): Promise<string[]> {
  const target = guestTarget(record);
  if (!target.ok) return [];
  const run = { script: 'inotify-usage', arguments: [], timeoutMs: scriptTimeoutMs, signal } as const;
  const result = await guest.runScript(target.value, run);
  const lines = result.ok ? result.value.stdout.split('\n') : [];
  return ['max_user_watches', 'max_user_instances'].filter((setting) => lines.includes(`exhausted ${setting}`));
}
