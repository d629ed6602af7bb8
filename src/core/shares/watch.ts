// Decides which nodes have a watcher and what it knows about their shares, and how programs poll a share that cannot raise events.
import { isBelow } from '../base/paths.ts';
import type { Notice } from '../manifest/diagnostics.ts';
import type { ShareTransport } from '../spec/devices.ts';
import { hasAutoPorts } from '../spec/sessions.ts';
import type { NodeSpec, ShareSpec } from '../spec/spec.ts';
import type { LabState, NodeRecord } from '../state/model.ts';
import { recordedShareTransport, requestedShareTransport } from './model.ts';
import type { SharingNode } from './semantics.ts';

/** A share of a running VM, as the upkeep and the watcher need it. */
export interface KeptShare {
  readonly host: string;
  readonly guest: string;
  readonly samePath?: string;
  readonly readonly: boolean;
  readonly guestDirs: readonly string[];
  /** The directories on which the guest mounts another share or a disk, relative to the share. */
  readonly covered: readonly string[];
  readonly tag: string;
  /** The device and inode of the directory that the guest has, if they were recorded. */
  readonly identity: string | null;
  /** False if the share is not mounted, or if any use would hang because its server has exited. */
  readonly isUsable: boolean;
  readonly raisesEvents: boolean;
  /** The share has `watch`, but cannot raise events. */
  readonly isPolled: boolean;
  /** The guest trusts names and sizes for `cacheLifetimeMs`. */
  readonly isCached: boolean;
  /** The tag of a cached share's second server, which has no cache. */
  readonly gitTag: string | null;
}

/** A second, and a margin for a reply that is on its way. */
export const cacheLifetimeMs = 1_100;

/** share-polling.sh has the variables of the first group. */
const pollingAdvice =
  'Vite, nodemon, webpack, tsc, uvicorn and .NET poll instead. Others need a flag: guard --force-polling, air --build.poll=true or watchexec --poll 500ms. node --watch cannot poll';

interface Drives {
  isOnWindowsDrive(path: string): boolean;
}

/** Null if the share can raise events, or has no `watch`. Raising an event takes write access. */
function reasonToPoll({ host, readonly, watch }: ShareSpec, transport: ShareTransport, drives: Drives): string | null {
  if (watch !== true) return null;
  if (transport === '9p') return 'it uses 9p';
  if (readonly) return 'it is read-only';
  return drives.isOnWindowsDrive(host) ? 'it is on a Windows drive' : null;
}

/** The mount points of the node's shares whose `watch` cannot raise events. */
export function polledShares(record: Pick<NodeRecord, 'spec' | 'shareServers'>, drives: Drives): readonly string[] {
  const transport = requestedShareTransport(record.spec) ?? recordedShareTransport(record);
  return record.spec.shares
    .filter((share) => reasonToPoll(share, transport, drives) !== null)
    .map(({ guest }) => guest);
}

/** These fields need work in the guest while no command runs. */
export function hasWatchedShares({ shares }: Pick<NodeSpec, 'shares'>): boolean {
  return shares.some(({ watch, cache, guestDirs = [] }) => watch === true || cache === true || guestDirs.length > 0);
}

export function hasWatcher({ lab }: Pick<LabState, 'lab'>, { name, spec }: NodeRecord): boolean {
  return hasWatchedShares(spec) || hasAutoPorts(lab?.applied[name]);
}

/** The part of a kept share that follows from the spec. */
export function declaredShare(
  { host, guest, samePath, readonly, watch, guestDirs = [] }: ShareSpec,
  { shares, disks }: Pick<NodeSpec, 'shares' | 'disks'>,
  polled: readonly string[],
): Omit<KeptShare, 'tag' | 'identity' | 'isUsable' | 'isCached' | 'gitTag'> {
  const mountPoints = [...shares.map((share) => share.guest), ...disks.map(({ path }) => path)];
  const covered = mountPoints.filter((path) => isBelow(path, guest)).map((path) => path.slice(guest.length + 1));
  const isPolled = polled.includes(guest);
  const edits = { raisesEvents: watch === true && !isPolled, isPolled };
  return { host, guest, ...(samePath !== undefined && { samePath }), readonly, guestDirs, covered, ...edits };
}

/** Describes each share whose `watch` cannot raise events with this transport, for the first node that has it. */
export function describePolling<Node extends Pick<SharingNode, 'spec'>>(
  nodes: readonly Node[],
  transport: ShareTransport,
  drives: Drives,
): readonly { readonly node: Node; readonly message: string }[] {
  const notes = new Map<string, { node: Node; message: string }>();
  for (const node of nodes) {
    for (const share of node.spec.shares) {
      const cause = reasonToPoll(share, transport, drives);
      if (cause === null || notes.has(share.guest)) continue;
      const message = `host edits raise no file events in the share ${share.guest} of ${node.spec.name}, because ${cause}. ${pollingAdvice}`;
      notes.set(share.guest, { node, message });
    }
  }
  return [...notes.values()];
}

export function watchNotices(nodes: readonly SharingNode[], transport: ShareTransport, drives: Drives): Notice[] {
  const reason = 'share_watch_unavailable';
  const notes = describePolling(nodes, transport, drives);
  return notes.map(({ node, message }) => ({ level: 'note', reason, at: node.at, message }));
}

/** The paths at which the guest shows a share. */
export function guestPaths({ guest, samePath }: Pick<ShareSpec, 'guest' | 'samePath'>): readonly string[] {
  return samePath === undefined ? [guest] : [guest, samePath];
}
