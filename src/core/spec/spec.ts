// Node specs, lab-wide settings and their hashes.
import stringify from 'fast-json-stable-stringify';
import * as z from 'zod';
import type { Sha256, SpecHash } from '../base/primitives.ts';
import { flag, type Infer, nodeName, nonNegativeInt, positiveInt, text } from '../base/schema.ts';
import { shareTransports } from './devices.ts';
import { loopbackPortsSchema } from '../network/loopback-ports.ts';
import { nicLayoutShape } from './nics.ts';

/** A data disk. */
export type DiskSpec = Infer<typeof diskSpecSchema>;
export const diskSpecSchema = z.strictObject({
  /** Derived from `path` by `diskId`. Unique in the node, and used as the device serial. */
  id: text,
  /** The mount path, or the name of a raw disk, which has no `/`. Commands and messages identify the disk by it. */
  path: text,
  sizeBytes: positiveInt,
  /** `none` makes a raw disk. */
  fs: z.enum(['auto', 'xfs', 'ext4', 'none']),
  /** Kept by `destroy` and `recreate`. */
  persistent: flag,
  /** Mount options, which `up` changes in place. Absent if there are none. */
  options: z.array(text).exactOptional(),
});

/** A host directory mounted in the guest. */
export type ShareSpec = Infer<typeof shareSpecSchema>;
export const shareSpecSchema = z.strictObject({
  host: text,
  guest: text,
  readonly: flag,
  /** Applies to all shares of the node. Absent if Paddock chooses. */
  transport: z.enum(shareTransports).exactOptional(),
  /** Lets the guest cache a virtiofs share for one second. */
  cache: z.literal(true).exactOptional(),
  /** A second place where the guest shows the share: its path on the host. */
  samePath: text.exactOptional(),
  /** Host edits raise file events in the guest. */
  watch: z.literal(true).exactOptional(),
  /** Sorted paths, relative to the share, that the guest keeps on its root disk. Never empty. */
  guestDirs: z.array(text).exactOptional(),
  /** Paddock added this share, the Git directory of the linked worktree that the guest has at this path. */
  gitDirectoryOf: text.exactOptional(),
});

/** A Git checkout of the host, of which the guest has its own copy. */
export type CheckoutSpec = Infer<typeof checkoutSpecSchema>;
const checkoutSpecSchema = shareSpecSchema.pick({ guest: true, samePath: true, guestDirs: true }).extend({
  /** Null in an imported lab. */
  host: text.nullable(),
  /** `clone` has made the checkout from a writable share, so `host` is on the lab's machine. */
  fromShare: z.literal(true).exactOptional(),
});

/**
 * A node after inheritance, defaults and normalization. Every field is stored and hashed, so a new field must be
 * `exactOptional()` and absent by default. Otherwise existing labs would fail to load or would show drift.
 */
export type NodeSpec = Infer<typeof nodeSpecSchema>;
export const nodeSpecSchema = z.strictObject({
  name: nodeName,
  /** Dotted decimal. */
  address: text,
  cpus: positiveInt,
  memoryBytes: positiveInt,
  /** Virtual size of the root disk. */
  rootDiskBytes: positiveInt,
  /** Sorted by id. */
  disks: z.array(diskSpecSchema),
  /** Sorted by guest path. */
  shares: z.array(shareSpecSchema),
  /** The shares with `private: true`, sorted by guest path. Never empty. */
  checkouts: z.array(checkoutSpecSchema).exactOptional(),
  /** Sorted. Written to the hosts file of every peer. */
  aliases: z.array(text),
  /** A normalized selector such as `u24:stable`. Not a digest, so that a catalog update changes no hash. */
  image: text,
  /** Hex digest of the extra user data. Its path is not hashed, so the file can move. */
  userDataSha256: text.nullable(),
  /** The control node holds a key that its peers accept. */
  control: flag,
  ...nicLayoutShape,
  /** In canonical CIDR notation. The first of each family is the default address. Absent if there are none. */
  serverAddresses: z.array(text).exactOptional(),
  /** Follows the node name in its full name. */
  domain: text.exactOptional(),
  /** The guest port to which a step moves the SSH server. Absent for 22. */
  sshPort: positiveInt.exactOptional(),
  /** `vm_host_ports`. Absent if there are none. */
  loopbackPorts: loopbackPortsSchema.exactOptional(),
  /** True if root accepts the lab's keys. Otherwise absent. */
  rootLogin: flag.exactOptional(),
});

type Named = Pick<NodeSpec, 'name' | 'domain' | 'aliases'>;

/** The node's fully qualified name, or its plain name if it has no domain. */
export function fullName({ name, domain }: Named): string {
  return domain === undefined ? name : `${name}.${domain}`;
}

/** Every name of a node, once: the plain name, the full name and the aliases. */
export function namesOf(node: Named): readonly string[] {
  return [...new Set([node.name, fullName(node), ...node.aliases])];
}

/** Lab-wide settings that are part of every spec hash. */
export type Envelope = Infer<typeof envelopeSchema>;
const envelopeSchema = z.strictObject({
  /** The /24 as `a.b.c.0/24`. */
  subnet: text,
  /** Login user of every guest. */
  user: text,
  /** The uid of the login user. `host` is that of the host user who creates the node. */
  uid: z.union([z.enum(['host']), positiveInt]).exactOptional(),
  arch: z.enum(['native', 'amd64', 'arm64']),
  /** Default image selector, normalized. */
  image: text,
});

/** Lab-wide settings that are compared but not hashed. */
export type RuntimePolicy = Infer<typeof runtimePolicySchema>;
const runtimePolicySchema = z.strictObject({
  accel: z.enum(['auto', 'kvm', 'hvf', 'tcg']),
  network: z.enum(['user', 'bridge']),
});

/** All lab-wide settings. */
export type SharedPolicy = Infer<typeof sharedPolicySchema>;
export const sharedPolicySchema = z.strictObject({ envelope: envelopeSchema, runtime: runtimePolicySchema });

/** A forward on the management NIC. Not hashed, because it can change while the VM runs. */
export type PortForward = Infer<typeof portForwardSchema>;
export const portForwardSchema = z.strictObject({
  hostAddress: text,
  /** `automaticPort` if Paddock chooses the port. */
  hostPort: nonNegativeInt,
  guestPort: nonNegativeInt,
  /** Absent for `managementAddress`. */
  guestAddress: text.exactOptional(),
  /** Absent for TCP. */
  protocol: z.literal('udp').exactOptional(),
});

/** The host port of a forward for which the manifest names none. */
export const automaticPort = 0;

/** The address that every guest has on its management NIC. */
export const managementAddress = '10.0.2.15';

/** The guest address of a forward to `localhost`. It also stands for ::1. */
export const guestLocalhost = '127.0.0.1';

/** Only a connection from inside the guest reaches such an address, so the forward passes through the SSH server. */
export function leadsToLoopback({ guestAddress }: Pick<PortForward, 'guestAddress'>): boolean {
  return guestAddress?.startsWith('127.') === true;
}

/** The other address of the host's `localhost`. */
export const ipv6Loopback = '::1';

/** Such a forward also listens on ::1, which many clients try first for `localhost`. */
export function wantsIpv6Loopback({ hostAddress, protocol }: PortForward): boolean {
  return hostAddress === '127.0.0.1' && protocol !== 'udp';
}

/** The path in the guest of each entry of `guest_dirs`. */
export function guestDirPaths(shares: readonly ShareSpec[]): string[] {
  return shares.flatMap(({ guest, guestDirs = [] }) => guestDirs.map((entry) => `${guest}/${entry}`));
}

export type Protocol = 'tcp' | 'udp';

/** The fields that `resize` can change. */
export interface NodeSizes {
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly rootDiskBytes: number;
  /** Size of each data disk, by DiskSpec.id. */
  readonly disks: { readonly [disk: string]: number };
}

/** Overrides the given sizes and keeps the rest. */
export function withSizes<Spec extends Omit<NodeSpec, 'control'>>(spec: Spec, sizes: Partial<NodeSizes>): Spec {
  const { disks = {}, ...own } = sizes;
  return {
    ...spec,
    ...own,
    disks: spec.disks.map((disk) => ({ ...disk, sizeBytes: disks[disk.id] ?? disk.sizeBytes })),
  };
}

export function sizesOf(spec: Omit<NodeSpec, 'control'>): NodeSizes {
  const { cpus, memoryBytes, rootDiskBytes } = spec;
  return {
    cpus,
    memoryBytes,
    rootDiskBytes,
    disks: Object.fromEntries(spec.disks.map((disk) => [disk.id, disk.sizeBytes])),
  };
}

/** Version of the hashed form. Changing it changes every spec hash. */
const specFormat = 1;

/** Hashes a node spec together with the lab-wide settings. The image's digest is left out, so an update causes no drift. */
export function hashSpec(spec: { readonly envelope: Envelope; readonly node: NodeSpec }, sha256: Sha256): SpecHash {
  const { envelope, node } = spec;
  return sha256(canonicalJson({ format: specFormat, envelope, node })) as SpecHash;
}

/**
 * Serializes with sorted keys. Throws on values that JSON would drop or alter, because different inputs would then hash
 * equally.
 */
export function canonicalJson(value: unknown): string {
  assertLosslessJson(value, []);
  return stringify(value);
}

function assertLosslessJson(value: unknown, path: readonly string[]): void {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return;
  if (typeof value === 'number') {
    if (Number.isFinite(value) && !Object.is(value, -0)) return;
    throw notJsonError(path, String(value));
  }
  if (typeof value !== 'object') throw notJsonError(path, typeof value);
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index += 1) assertLosslessJson(value[index], [...path, String(index)]);
    return;
  }
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) throw notJsonError(path, 'an object of a class');
  if (Object.getOwnPropertySymbols(value).length > 0) throw notJsonError(path, 'a symbol key');
  if ('toJSON' in value) throw notJsonError(path, 'a toJSON of its own');
  for (const [key, part] of Object.entries(value)) assertLosslessJson(part, [...path, key]);
}

function notJsonError(path: readonly string[], what: string): TypeError {
  return new TypeError(`not JSON at ${path.length === 0 ? 'the top' : path.join('.')}: ${what}`);
}

/** Pigsty inventories, whose login user is `dba`, expect uid 88. For other users, the guest chooses. */
export function loginUid({ user, uid }: Pick<Envelope, 'user' | 'uid'>, hostUid: number | null): number | null {
  if (typeof uid === 'number') return uid;
  // The login user must not become a second root.
  if (uid === 'host' && hostUid !== null && hostUid !== 0) return hostUid;
  return user === 'dba' ? 88 : null;
}
