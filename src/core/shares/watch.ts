// Decides what the watcher of a node does for each share with `watch`, and notes the shares that cannot raise events.
import type { Notice } from '../manifest/diagnostics.ts';
import type { ShareTransport } from '../spec/devices.ts';
import type { SharingNode } from './semantics.ts';
import type { NodeSpec } from '../spec/spec.ts';

export interface WatchedShare {
  readonly host: string;
  readonly guest: string;
  /** False if the guest can only refresh its cache. Raising an event takes write access. */
  readonly raisesEvents: boolean;
  /** The directories where the guest sees another file system, relative to the share. */
  readonly skipped: readonly string[];
}

const pollingAdvice =
  'Programs in the guest must poll: set server.watch.usePolling for Vite, CHOKIDAR_USEPOLLING=1, WATCHPACK_POLLING=true, or nodemon --legacy-watch';

export function hasWatcher({ shares }: Pick<NodeSpec, 'shares'>): boolean {
  return shares.some(({ watch }) => watch === true);
}

/** Empty for 9p, which has neither a cache nor events. Its watcher only keeps the clock. */
export function watchedShares(
  { shares, disks }: Pick<NodeSpec, 'shares' | 'disks'>,
  transport: ShareTransport | null,
): readonly WatchedShare[] {
  if (transport === '9p') return [];
  const mountPoints = [...shares.map(({ guest }) => guest), ...disks.map(({ path }) => path)];
  return shares
    .filter(({ watch }) => watch === true)
    .map(({ host, guest, readonly, guestDirs = [] }) => {
      const inside = mountPoints.filter((path) => path.startsWith(`${guest}/`));
      const skipped = [...guestDirs, ...inside.map((path) => path.slice(guest.length + 1))];
      return { host, guest, raisesEvents: !readonly, skipped };
    });
}

/** Notes each share whose `watch` cannot raise events with this transport. */
export function watchNotices(nodes: readonly SharingNode[], transport: ShareTransport): readonly Notice[] {
  const notices = new Map<string, Notice>();
  for (const { spec, at } of nodes) {
    for (const { guest, readonly, watch } of spec.shares) {
      if (watch !== true || (transport !== '9p' && !readonly) || notices.has(guest)) continue;
      const cause = transport === '9p' ? 'it uses 9p' : 'it is read-only';
      const message = `host edits raise no file events in the share ${guest} of ${spec.name}, because ${cause}. ${pollingAdvice}`;
      notices.set(guest, { level: 'note', reason: 'share_watch_unavailable', at, message });
    }
  }
  return [...notices.values()];
}
