// Decides which nodes have a watcher and what it knows about their shares, and notes the shares that cannot raise events.
import * as z from 'zod';
import { isBelow } from '../base/paths.ts';
import type { Infer } from '../base/schema.ts';
import type { Notice } from '../manifest/diagnostics.ts';
import type { ShareTransport } from '../spec/devices.ts';
import type { NodeSpec, ShareSpec } from '../spec/spec.ts';
import type { SharingNode } from './semantics.ts';

/** A share of a running VM, as the upkeep and the watcher need it. */
export type KeptShare = Infer<typeof keptShareSchema>;
export const keptShareSchema = z.object({
  host: z.string(),
  guest: z.string(),
  samePath: z.string().exactOptional(),
  readonly: z.boolean(),
  guestDirs: z.array(z.string()),
  /** The directories on which the guest mounts another share or a disk, relative to the share. */
  covered: z.array(z.string()),
  tag: z.string(),
  /** The device and inode of the directory that the guest has, if they were recorded. */
  identity: z.string().nullable(),
  /** False if the share is not mounted, or if any use would hang because its server has exited. */
  isUsable: z.boolean(),
  raisesEvents: z.boolean(),
  /** The guest trusts names and sizes for `cacheLifetimeMs`. */
  isCached: z.boolean(),
  /** The tag of a cached share's second server, which has no cache. */
  gitTag: z.string().nullable(),
});

/** A second, and a margin for a reply that is on its way. */
export const cacheLifetimeMs = 1_100;

const pollingAdvice =
  'Programs in the guest must poll: set server.watch.usePolling for Vite, CHOKIDAR_USEPOLLING=1, WATCHPACK_POLLING=true, or nodemon --legacy-watch';

/** These fields need work in the guest while no command runs. */
export function hasWatcher({ shares }: Pick<NodeSpec, 'shares'>): boolean {
  return shares.some(({ watch, cache, guestDirs = [] }) => watch === true || cache === true || guestDirs.length > 0);
}

/** The part of a kept share that follows from the spec. Raising an event takes write access, and 9p has no events. */
export function declaredShare(
  { host, guest, samePath, readonly, watch, guestDirs = [] }: ShareSpec,
  { shares, disks }: Pick<NodeSpec, 'shares' | 'disks'>,
  transport: ShareTransport,
): Omit<KeptShare, 'tag' | 'identity' | 'isUsable' | 'isCached' | 'gitTag'> {
  const mountPoints = [...shares.map((share) => share.guest), ...disks.map(({ path }) => path)];
  const covered = mountPoints.filter((path) => isBelow(path, guest)).map((path) => path.slice(guest.length + 1));
  const raisesEvents = watch === true && !readonly && transport !== '9p';
  return { host, guest, ...(samePath !== undefined && { samePath }), readonly, guestDirs, covered, raisesEvents };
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

/** The paths at which the guest shows a share. */
export function guestPaths({ guest, samePath }: Pick<ShareSpec, 'guest' | 'samePath'>): readonly string[] {
  return samePath === undefined ? [guest] : [guest, samePath];
}
