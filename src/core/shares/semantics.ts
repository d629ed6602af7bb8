// Decides when a guest may cache the files of a share, and describes where shares differ from a local file system.
import { describeFailure, plainCommand } from '../errors/catalog.ts';
import { failure, type Failure } from '../errors/result.ts';
import { findCatalogImage } from '../image/catalog.ts';
import type { Notice } from '../manifest/diagnostics.ts';
import type { NodeRecord } from '../state/model.ts';
import { type Warning, warning } from '../warnings/catalog.ts';
import { requestedShareTransport, type ShareServer, usesFileHandles } from './model.ts';
import type { NodeSpec } from '../spec/spec.ts';

/** The catalog's families whose kernel is older than Linux 6.6. */
const oldKernelFamilies: ReadonlySet<string> = new Set([
  'u18',
  'u20',
  'u22',
  'd11',
  'd12',
  'el8',
  'el9',
  'alma9',
  'cs9',
]);

/**
 * Whether shared mmap works on an uncached share, which needs Linux 6.6. Until the guest reports its kernel, a new node
 * is assumed to have a current kernel, because a failed mmap is visible and a truncated read is not.
 */
export function canMapUncached(spec: Pick<NodeSpec, 'image'>, record: NodeRecord | null): boolean {
  const { kernel = null, instanceId = null } = record === null ? {} : record.guestSetup.outputs;
  if (kernel !== null) {
    const [major = 0, minor = 0] = kernel.split('.').map(Number);
    return major > 6 || (major === 6 && minor >= 6);
  }
  const family = findCatalogImage(spec.image)?.family.name;
  // A guest that an earlier release set up may already rely on shared mmap.
  return family === undefined ? instanceId === null : !oldKernelFamilies.has(family);
}

export interface SharingNode {
  readonly spec: Pick<NodeSpec, 'name' | 'image' | 'shares'>;
  readonly at: Notice['at'];
  /** Null if the plan gives the node a new guest. */
  readonly record: NodeRecord | null;
}

/** Notes each directory that several nodes write to. No transport passes file locks to the host. */
export function lockNotices(nodes: readonly SharingNode[]): readonly Notice[] {
  const writers = new Map<string, readonly SharingNode[]>();
  for (const node of nodes) {
    for (const { host, readonly } of node.spec.shares) {
      if (!readonly) writers.set(host, [...(writers.get(host) ?? []), node]);
    }
  }
  const notices: Notice[] = [];
  for (const [directory, all] of writers) {
    const [, second] = all;
    if (second === undefined) continue;
    const message = `${listNames(all)} write to ${directory}, but a file lock on a share applies only inside its own node. It excludes neither the other nodes nor the host`;
    notices.push({ level: 'note', reason: 'share_locks_local', at: second.at, message });
  }
  return notices;
}

/** Notes the nodes that keep their cache, because this server could not disable it without breaking shared mmap. */
export function cacheNotices(nodes: readonly SharingNode[], server: ShareServer): readonly Notice[] {
  const cached = nodes.filter((node) => !cachesAllShares(node.spec) && needsCache(node, server));
  const [first] = cached;
  if (first === undefined) return [];
  const cause = server.supportsUncachedMmap
    ? '. To prevent that, use an image with Linux 6.6 or newer'
    : ', because this virtiofsd caches every share';
  const message = `a program that is already running in ${listNames(cached)} can read old or truncated contents for up to a second after a host edit${cause}`;
  return [{ level: 'note', reason: 'share_cached', at: first.at, message }];
}

function needsCache({ spec, record }: Omit<SharingNode, 'at'>, server: ShareServer): boolean {
  return server.kind !== 'c' && !(server.supportsUncachedMmap && canMapUncached(spec, record));
}

/** A checkout with its dependencies has tens of thousands of files. Desktops allow 524,288, and many servers 65,535. */
const sufficientOpenFiles = 50_000;

/** Warns if the server can open too few files for these nodes. It holds each file that a caching guest has seen. */
export function lowOpenFileWarnings(
  nodes: readonly Omit<SharingNode, 'at'>[],
  server: ShareServer,
): readonly Warning[] {
  const { openFileLimit: limit } = server;
  if (limit === null || limit >= sufficientOpenFiles || usesFileHandles(server)) return [];
  const cached = nodes.filter(
    (node) => needsCache(node, server) || node.spec.shares.some(({ cache }) => cache === true),
  );
  if (cached.length === 0) return [];
  const isCacheOptional = !cached.some((node) => needsCache(node, server));
  return [warning('share_open_file_limit', { nodes: cached.map(({ spec }) => spec.name), limit, isCacheOptional })];
}

export function cachesAllShares({ shares }: Pick<NodeSpec, 'shares'>): boolean {
  return shares.every(({ cache }) => cache === true);
}

/**
 * Warns about the nodes that ask for both 9p and a cache. The caches of 9p never expire, so they would hide host edits.
 * A manifest that leaves the transport open is right for other hosts, and gets no warning.
 */
export function ignoredCacheNotices(nodesWith9p: readonly SharingNode[]): readonly Notice[] {
  const asking = nodesWith9p.filter(
    ({ spec }) => requestedShareTransport(spec) === '9p' && spec.shares.some(({ cache }) => cache === true),
  );
  const [first] = asking;
  if (first === undefined) return [];
  const message = `cache: true has no effect on the shares of ${listNames(asking)}, which use 9p. Only virtiofs has a cache that expires`;
  return [{ level: 'warning', reason: 'share_cache_ignored', at: first.at, message }];
}

/** Warns if the server of these nodes' shares runs without its sandbox. */
export function sandboxNotices([first]: readonly SharingNode[], server: ShareServer): readonly Notice[] {
  const problem = missingSandbox(server);
  if (first === undefined || problem === null) return [];
  return [
    {
      level: 'warning',
      reason: 'share_no_sandbox',
      at: first.at,
      message: describeFailure(problem, plainCommand).message,
    },
  ];
}

export function missingSandbox({ executable: server, sandbox }: ShareServer): Failure | null {
  if (sandbox.kind !== 'none') return null;
  const { appArmor, lacksHelper } = sandbox;
  return failure('share_no_sandbox', { server, appArmor, ...(lacksHelper && { lacksHelper }) });
}

function listNames(nodes: readonly SharingNode[]): string {
  const shown = nodes.slice(0, 5).map(({ spec }) => spec.name);
  const more = nodes.length - shown.length;
  return `${shown.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
