// Has the upkeep of a node's shares done before work in its guest: by the node's watcher, or else over a login.
import { failure } from '../../core/errors/result.ts';
import { compactScript } from '../../core/guest/scripts.ts';
import { shareTag, sourceOutput } from '../../core/shares/model.ts';
import type { Unprotected, UpkeepProblem } from '../../core/shares/upkeep.ts';
import { cacheLifetimeMs, declaredShare, guestPaths, hasWatchedShares, polledShares } from '../../core/shares/watch.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { UpkeepConfig } from '../../ports/shares.ts';
import { askGuest } from '../inspect/ask-guest.ts';
import { guestTarget, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { shareServerWarnings, twinTag } from './inspect.ts';

/** A share whose server is stuck must not block the command for ever. */
const timeoutSeconds = 120;
const slowAfterMs = 5_000;

/** Returns null on success. Guest setup serves the programs that Paddock does not start, such as an editor's server. */
export async function prepareShares(
  ports: EnginePorts,
  record: NodeRecord,
  { occasion, signal }: { readonly occasion: 'command' | 'setup'; readonly signal: AbortSignal },
): Promise<Unprotected | null> {
  const { name: node } = record;
  const guest = guestTarget(record);
  if (record.spec.shares.length === 0 || !guest.ok) return null;
  const target = vmTarget(ports.layout, record);
  const config = { ...upkeepConfig(ports, record), login: guest.value };
  // A watcher cannot see the edits on a Windows drive.
  const canWatch = config.shares.every(
    ({ host, isUsable, isCached }) => isUsable && (!isCached || !ports.resources.isOnWindowsDrive(host)),
  );
  const asksWatcher = occasion === 'command' && hasWatchedShares(record.spec) && canWatch;
  const timer = setTimeout(() => {
    ports.events.emit({ kind: 'note', text: `${node}: waiting for the guest to set up its shares` });
  }, slowAfterMs).unref();
  let isLate = signal.aborted;
  let problems = asksWatcher ? await ports.shareWatchers.prepare(target) : null;
  if (problems === null && occasion === 'command' && config.shares.some(({ isCached }) => isCached))
    await ports.clock.sleep(cacheLifetimeMs, signal);
  problems ??= await ports.shareWatchers.runUpkeep(target, config, occasion, async (script) => {
    const { status, stdout } = await askGuest(ports, guest.value, {
      // The script travels on standard input, which has no limit on its length.
      command: ['sudo', '-n', 'timeout', String(timeoutSeconds), 'sh'],
      isInternal: true,
      stdin: Buffer.from(`${compactScript(await ports.guest.readScript('share-upkeep'))}${script} </dev/null\n`),
      timeoutMs: (timeoutSeconds + 5) * 1000,
      signal,
    });
    // sudo and the shell fail with 1 or 2. A higher status comes from timeout or from ssh.
    isLate = status === null || status > 2;
    return stdout;
  });
  clearTimeout(timer);
  for (const each of isLate ? [] : upkeepWarnings(record, problems))
    ports.events.emit({ kind: 'warning', node, warning: each });
  if (!problems.some(({ kind }) => kind === 'failed')) return null;
  const reason = failure('share_not_protected', { node, isLate });
  return { shares: config.shares.flatMap(guestPaths), failure: reason, home: `/home/${guest.value.user}` };
}

export function upkeepConfig(ports: EnginePorts, record: NodeRecord): Omit<UpkeepConfig, 'login'> {
  const unusable = [
    ...shareServerWarnings(ports, record).map(({ guest }) => guest),
    ...(record.guest?.unmounted ?? []),
  ];
  const polled = polledShares(record, ports.resources);
  const shares = record.spec.shares.map((share, index) => {
    const gitTag = twinTag(record, index);
    const identity = record.shareServers?.outputs[sourceOutput(index)];
    return {
      ...declaredShare(share, record.spec, polled),
      tag: shareTag((record.firstShareTag ?? 0) + index),
      identity: typeof identity === 'string' ? identity : null,
      isUsable: !unusable.includes(share.guest),
      isCached: gitTag !== null,
      gitTag,
    };
  });
  return { shares, gitEnvironment: ports.shareWatchers.gitEnvironment };
}

export function upkeepWarnings({ name: node }: NodeRecord, problems: readonly UpkeepProblem[]): readonly Warning[] {
  const failed = problems.filter(({ kind }) => kind === 'failed').map(({ path }) => path);
  const warnings: Warning[] = failed.length === 0 ? [] : [warning('share_unprotected', { node, paths: failed })];
  for (const { kind, path } of problems) {
    if (kind === 'tracked') warnings.push(warning('share_guest_dir_unmounted', { node, path }));
    if (kind === 'conflict') warnings.push(warning('share_guest_dir_conflict', { node, path }));
    if (kind === 'unshared_worktree') warnings.push(warning('share_worktree_unshared', { node, path }));
    if (kind === 'leaked') warnings.push(warning('share_guest_dir_leaked', { node, path }));
  }
  return warnings;
}
