// Overlap checks, names and recorded servers of shared directories.
import { posix } from 'node:path';
import { isAtOrBelow } from '../base/paths.ts';
import type { NodeName } from '../base/primitives.ts';
import { parseJson } from '../base/schema.ts';
import type { Failure } from '../errors/result.ts';
import { type NodeRecord } from '../state/model.ts';
import { type ProcessIdentity, processIdentitySchema } from '../state/process-identity.ts';
import { sharesLimit, type ShareTransport } from '../spec/devices.ts';
import { loginUid, type NodeSpec, type ShareSpec } from '../spec/spec.ts';
import type { VmSockets } from '../spec/vm.ts';

/** Launch options for a share server. */
export interface ShareProcess {
  readonly server: ShareServer;
  /** Absolute path of a validated directory. */
  readonly source: string;
  readonly readonly: boolean;
  /** The guest IDs that stand for the host user. Null passes IDs through unchanged. */
  readonly login: LoginIds | null;
  /** Lets the guest trust names, sizes and pages for one second. */
  readonly cache: boolean;
  readonly socket: string;
  readonly logFile: string;
}

export interface NodeShares {
  readonly node: NodeName;
  readonly shares: readonly ShareSpec[];
}

interface ShareOverlap {
  readonly node: NodeName;
  readonly source: string;
  /** Description of the overlapping directory. */
  readonly other: string;
  /** The other directory belongs to Paddock and must not be shared, even read-only. */
  readonly isOurs: boolean;
}

/**
 * Finds shares that overlap a Paddock directory, or each other unless both are read-only. Paths must be normalized and
 * free of symlinks. Different nodes may write to the same directory, because neither can replace the directory itself.
 * A worktree's Git directory may overlap other shares: it lies in the main checkout, and a bare one can hold the worktree.
 */
export function shareOverlaps(
  all: readonly NodeShares[],
  paddockDirectories: readonly string[],
): readonly ShareOverlap[] {
  const shares = all.flatMap(({ node, shares: each }) => each.map((share) => ({ node, ...share })));
  return shares.flatMap((share, index) => {
    const own = paddockDirectories.find((folder) => overlap(share.host, folder));
    const other = shares
      .slice(0, index)
      .filter((before) => before.gitDirectoryOf === undefined && share.gitDirectoryOf === undefined)
      .filter((before) => before.node === share.node || before.host !== share.host)
      .find((before) => overlap(before.host, share.host) && !(before.readonly && share.readonly));
    const found = own ?? (other === undefined ? undefined : `the share ${other.host} of ${other.node}`);
    return found === undefined
      ? []
      : [{ node: share.node, source: share.host, other: found, isOurs: own !== undefined }];
  });
}

function overlap(one: string, two: string): boolean {
  return isAtOrBelow(one, two) || isAtOrBelow(two, one);
}

/** The host directory of the worktree for which Paddock has added a share. */
export function worktreeOf({ shares }: Pick<NodeSpec, 'shares'>, { gitDirectoryOf }: ShareSpec): string | undefined {
  return shares.find(({ guest }) => guest === gitDirectoryOf)?.host;
}

/** One virtiofsd of a node. A cached share has a twin: an uncached server of the same directory, for its Git directories. */
export interface NodeServer {
  readonly share: ShareSpec;
  /** Numbers its socket and its output. That is the share's position in the spec, or `twinSlot` of it. */
  readonly slot: number;
  readonly tag: string;
  readonly isTwin: boolean;
}

/** Above the position of every share, so that an output never changes its meaning when the shares change. */
export const twinSlot = (index: number): number => sharesLimit + index;

/** The servers of the node's last start. 9p has none. */
export function nodeServers(record: NodeRecord): readonly NodeServer[] {
  if (recordedShareTransport(record) === '9p') return [];
  const servers: NodeServer[] = [];
  for (const [index, share] of record.spec.shares.entries()) {
    const number = (record.firstShareTag ?? 0) + index;
    servers.push({ share, slot: index, tag: shareTag(number), isTwin: false });
    if (recordedServer(record, twinSlot(index)) !== null)
      servers.push({ share, slot: twinSlot(index), tag: `paddock-git-${number}`, isTwin: true });
  }
  return servers;
}

/** Output key for the process of a server. */
export const serverOutput = (slot: number): `server${string}` => `server${slot}`;

/** Output key for the identity of the shared directory. */
export const sourceOutput = (index: number): `source${string}` => `source${index}`;

export function recordedServer(record: Pick<NodeRecord, 'shareServers'>, slot: number): ProcessIdentity | null {
  const recorded = record.shareServers?.outputs[serverOutput(slot)];
  if (typeof recorded !== 'string') return null;
  return processIdentitySchema.safeParse(parseJson(recorded)).data ?? null;
}

/** An installed virtiofsd: the C version bundled up to QEMU 7, or its Rust successor. */
export interface ShareServer {
  readonly executable: string;
  readonly kind: 'c' | 'rust';
  /** Supports read-only mode. Otherwise the server needs a read-only mount. */
  readonly supportsReadonly: boolean;
  /** Allows shared mmap on an uncached share, if the guest kernel supports that too. */
  readonly supportsUncachedMmap: boolean;
  /** Can track files without holding a descriptor for each. */
  readonly supportsFileHandles: boolean;
  /** Can save its state with the VM's memory, and detect replaced files when it loads that state. */
  readonly supportsMigration: boolean;
  /** The hard limit on open files that the server inherits, or null if it is unknown. */
  readonly openFileLimit: number | null;
  readonly asRoot: boolean;
  /** The host user who runs the server. */
  readonly user: LoginIds;
  readonly mapping: IdMapping;
  readonly sandbox: Sandbox;
}

/**
 * The server creates the namespaces of its sandbox itself, is started inside them, or has all rights of its user.
 * `lacksHelper` means that the server's own sandbox needs newuidmap, which is not installed.
 */
type Sandbox =
  | { readonly kind: 'own' | 'unshare' }
  | { readonly kind: 'none'; readonly appArmor: boolean; readonly lacksHelper?: true };

/**
 * How guest IDs become host IDs: by the server's own translation, by a user namespace, or not at all. `prefersOwnSandbox`
 * means that AppArmor restricts user namespaces, but allows the server its own sandbox, which maps no IDs.
 */
type IdMapping =
  | { readonly kind: 'translate' }
  | { readonly kind: 'namespace'; readonly ids: HostIds; readonly prefersOwnSandbox?: true }
  | { readonly kind: 'none'; readonly failures: readonly Failure[] };

/** File handles do not work in a user namespace. */
export function usesFileHandles({ supportsFileHandles, mapping }: ShareServer): boolean {
  return supportsFileHandles && mapping.kind !== 'namespace';
}

export interface HostIds {
  readonly user: HostId;
  readonly group: HostId;
}

export interface HostId {
  readonly id: number;
  /** Null for root, who may use every ID. */
  readonly subordinate: { readonly start: number; readonly count: number } | null;
}

export interface LoginIds {
  readonly uid: number;
  readonly gid: number;
}

/** The IDs that a guest gives its first ordinary user and group. */
export const firstOrdinaryIds: LoginIds = { uid: 1000, gid: 1000 };

/** Returns the IDs that the guest last reported for its login user, or else the IDs that it is expected to assign. */
export function loginIds(record: NodeRecord): LoginIds {
  const reported = record.guestSetup.outputs;
  const seeded = record.seed.outputs.loginUid ?? loginUid(record.labSettings.envelope, null);
  return {
    uid: reported.loginUid ?? seeded ?? firstOrdinaryIds.uid,
    gid: reported.loginGid ?? record.seed.outputs.loginGid ?? firstOrdinaryIds.gid,
  };
}

/** Whether the node has had virtiofs shares without ID mapping. Its files on the host then carry guest IDs. */
export function hasUnmappedShares(record: NodeRecord): boolean {
  const outputs = record.shareServers?.outputs ?? {};
  return outputs[serverOutput(0)] !== undefined && outputs.loginUid === undefined;
}

/** Returns the server socket, next to the monitor socket of the VM. */
export function shareSocket({ monitor }: Pick<VmSockets, 'monitor'>, slot: number): string {
  const { dir, base } = posix.parse(monitor);
  return posix.join(dir, `${base.split('.')[0] ?? ''}.fs${slot}`);
}

/** Returns the mount tag. Shares are numbered from the `firstShareTag` of their instance. */
export function shareTag(index: number): string {
  return `paddock-share-${index}`;
}

/** The transport that the manifest selects for all shares of a node, or null if it leaves the choice to Paddock. */
export function requestedShareTransport({ shares }: Pick<NodeSpec, 'shares'>): ShareTransport | null {
  return shares.find(({ transport }) => transport !== undefined)?.transport ?? null;
}

export function has9pShares(record: Pick<NodeRecord, 'spec' | 'shareServers'>): boolean {
  return record.spec.shares.length > 0 && recordedShareTransport(record) === '9p';
}

/** Defaults to virtiofs if no transport was recorded. */
export function recordedShareTransport({ shareServers }: Pick<NodeRecord, 'shareServers'>): ShareTransport {
  return shareServers?.outputs.transport ?? 'virtiofs';
}

/** A guest's mount table escapes backslashes and spaces in octal. */
export function escapeMountPath(path: string): string {
  return path.replaceAll('\\', '\\134').replaceAll(' ', '\\040');
}
