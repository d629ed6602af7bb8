// Readers for a node's disks, shares and forwarded ports. Each returns undefined after reporting an error.
import { compareText } from '../base/text.ts';
import { failure } from '../errors/result.ts';
import { rootSerial, seedSerial, sharesLimit, shareTransports } from '../spec/devices.ts';
import { isRawDisk } from '../spec/disks.ts';
import {
  automaticPort,
  type DiskSpec,
  guestLocalhost,
  managementAddress,
  type PortForward,
  type Protocol,
  type ShareSpec,
} from '../spec/spec.ts';
import { bytesPerUnit, formatSize, ipv4Octets } from '../spec/units.ts';
import { isAutomatic } from '../state/host-ports.ts';
import { formatForward } from '../state/queries.ts';
import { readMountOptions } from './mount-options.ts';
import { readGuestDirs } from './share-fields.ts';
import { readPath } from './step-readers.ts';
import {
  locateValue,
  childContext,
  readAddress,
  readChoice,
  type ReadContext,
  readFields,
  readHostPath,
  readList,
  readMountPoint,
  readSize,
  readText,
  readBoolean,
  type SizeRule,
} from './value-readers.ts';
import type { YamlNode } from './yaml-tree.ts';

/** Applies to root and data disks: whole sectors, up to a size that both qcow2 and ext4 support. */
export const diskSizeRule: SizeRule = {
  bareUnit: 'GiB',
  minBytes: 16 * bytesPerUnit.MiB,
  maxBytes: 16 * bytesPerUnit.TiB,
  stepBytes: 512,
  example: '64GiB',
};

export const defaultDiskBytes = 128 * bytesPerUnit.GiB;

/** A data disk in manifest form. */
export function writeDisk(
  disk: DiskSpec,
): Record<Exclude<keyof DiskSpec, 'id' | 'path' | 'sizeBytes' | 'options'> | 'size', unknown> {
  return {
    [isRawDisk(disk) ? 'name' : 'path']: disk.path,
    size: formatSize(disk.sizeBytes),
    fs: disk.fs,
    persistent: disk.persistent,
    ...(disk.options && { options: disk.options }),
  };
}

/** mkfs.xfs refuses anything smaller. */
const minXfsBytes = 300 * bytesPerUnit.MiB;

/** A VM has 30 PCI slots: 6 for standard devices, 8 for shares and 16 for data disks. */
export const disksLimit = 16;

const diskExample = '{path: /data, size: 128}';

const rawDiskExample = '{name: osd0, size: 20, fs: none}';

/** The name is the disk's serial number, which virtio-blk limits to 20 bytes. */
export const diskNamePattern = /^[A-Za-z][A-Za-z0-9_-]{0,19}$/;

/** The `disk` commands accept `root` for the root disk. */
const reservedDiskNames = ['root', rootSerial, seedSerial];

/** Data disks of one node: the raw disks in the order of the manifest, then the others sorted by id. */
export function readDisks(node: YamlNode, context: ReadContext): readonly DiskSpec[] | undefined {
  if (node.kind === 'list' && node.items.length > disksLimit) {
    const shown = `${node.items.length} disks`;
    context.report(failure('too_many_disks', { ...locateValue(node, context), shown, limit: disksLimit }));
  }
  const byId = new Map<string, DiskSpec>();
  const disks = readList(node, context, {
    example: `[${diskExample}]`,
    item: (item, itemContext) => {
      const disk = readDisk(item, itemContext);
      if (disk === undefined) return undefined;
      const other = byId.get(disk.id);
      if (other === undefined) byId.set(disk.id, disk);
      else
        itemContext.report(
          failure('duplicate_disk', {
            ...locateValue(item, itemContext),
            shown: disk.path,
            id: disk.id,
            other: other.path,
          }),
        );
      return other === undefined ? disk : undefined;
    },
  });
  if (disks === undefined || disks.length > disksLimit) return undefined;
  const mounted = disks.filter((disk) => !isRawDisk(disk)).sort((left, right) => (left.id < right.id ? -1 : 1));
  return [...disks.filter(isRawDisk), ...mounted];
}

function readDisk(node: YamlNode, context: ReadContext): DiskSpec | undefined {
  const fields = readFields(node, context, {
    fields: ['path', 'name', 'size', 'fs', 'persistent', 'options'],
    required: [],
    example: diskExample,
  });
  if (fields === undefined) return undefined;
  const fs =
    fields.fs === undefined
      ? 'auto'
      : readChoice(fields.fs, childContext(context, '.fs'), ['auto', 'xfs', 'ext4', 'none']);
  const path = fs === undefined ? undefined : readPathOrName(node, { ...fields, isRaw: isRawDisk({ fs }) }, context);
  const sizeBytes =
    fields.size === undefined ? defaultDiskBytes : readSize(fields.size, childContext(context, '.size'), diskSizeRule);
  const persistent =
    fields.persistent === undefined ? false : readBoolean(fields.persistent, childContext(context, '.persistent'));
  const options =
    fields.options === undefined
      ? []
      : readMountOptions(fields.options, childContext(context, '.options'), fs ?? 'auto');
  if (options === undefined) return undefined;
  if (path === undefined || fs === undefined || sizeBytes === undefined || persistent === undefined) return undefined;
  if (fs === 'xfs' && sizeBytes < minXfsBytes && fields.size !== undefined) {
    const location = locateValue(fields.size, childContext(context, '.size'));
    context.report(failure('disk_too_small', { ...location, fs, suggestion: formatSize(minXfsBytes) }));
    return undefined;
  }
  return { id: diskId(path), path, sizeBytes, fs, persistent, ...(options.length > 0 && { options }) };
}

/** A raw disk has a name, and every other disk has a path. */
function readPathOrName(
  disk: YamlNode,
  { path, name, isRaw }: { readonly path?: YamlNode; readonly name?: YamlNode; readonly isRaw: boolean },
  context: ReadContext,
): string | undefined {
  const [pathContext, nameContext] = [childContext(context, '.path'), childContext(context, '.name')];
  if (isRaw && path !== undefined) {
    const rule = `a disk with fs: none is not mounted, so it has a name instead of a path, for example ${rawDiskExample}`;
    context.report(failure('bad_raw_disk', { ...locateValue(path, pathContext), rule }));
    return undefined;
  }
  if (!isRaw && name !== undefined) {
    const rule = 'only a raw disk has a name. Set fs: none, or identify the disk by its path alone';
    context.report(failure('bad_raw_disk', { ...locateValue(name, nameContext), rule }));
    return undefined;
  }
  if (name !== undefined) return readDiskName(name, nameContext);
  if (path !== undefined) return readDiskPath(path, pathContext);
  const { subject, variable, locate, report } = context;
  const missing = isRaw ? { field: 'name', example: rawDiskExample } : { field: 'path', example: diskExample };
  report(failure('missing_field', { at: locate(disk.offset), subject, variable, ...missing }));
  return undefined;
}

function readDiskName(node: YamlNode, context: ReadContext): string | undefined {
  const name = readText(node, context);
  if (name === undefined) return undefined;
  const isReserved = reservedDiskNames.includes(name);
  if (diskNamePattern.test(name) && !isReserved) return name;
  const rule = isReserved
    ? 'this name is reserved. Choose another'
    : 'a disk name starts with a letter and has at most 20 letters, digits, "-" and "_", for example osd0';
  context.report(failure('bad_raw_disk', { ...locateValue(node, context), rule }));
  return undefined;
}

function readDiskPath(node: YamlNode, context: ReadContext): string | undefined {
  const path = readMountPoint(node, context, '/data');
  if (path === undefined) return undefined;
  // The guest reads its setup line by line, which drops a trailing space.
  if (!path.endsWith(' ')) return path;
  context.report(failure('bad_disk_id', { ...locateValue(node, context), id: diskId(path) }));
  return undefined;
}

/**
 * The identity of a data disk, safe to use as a device serial: `/pg/wal` is `pg-wal`. A path that gives no such name
 * is abbreviated and ends in its checksum. A raw disk's name is its id. The state stores these ids, so the mapping must
 * never change.
 */
export function diskId(path: string): string {
  if (!path.startsWith('/')) return path;
  const name = path.slice(1).replaceAll('/', '-');
  if (/^[a-z][a-z0-9-]{0,31}$/.test(name)) return name;
  const prefix = name
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
    .replace(/^[^a-z]+/, '')
    .slice(0, 11)
    .replace(/-$/, '');
  return `${prefix || 'disk'}-${checksum(path)}`;
}

/** 32-bit FNV-1a over UTF-16 code units. A collision within a node is reported as `duplicate_disk`. */
function checksum(text: string): string {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index += 1) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return (hash >>> 0).toString(16).padStart(8, '0');
}

const shareExample = '{host: /home/me/src, guest: /src}';

/** `inputs` are relative to the shared directory. None of these keys is part of a share's spec. */
type DeclaredShare = ShareSpec & {
  readonly inputs?: readonly string[];
  readonly workdir?: true;
  readonly private?: true;
};

/** The shared directories of one node, sorted by guest path. */
export function readShares(node: YamlNode, context: ReadContext): readonly DeclaredShare[] | undefined {
  if (node.kind === 'list' && node.items.length > sharesLimit) {
    const shown = `${node.items.length} shares`;
    context.report(failure('too_many_shares', { ...locateValue(node, context), shown, limit: sharesLimit }));
  }
  const byGuest = new Map<string, ShareSpec>();
  const shares = readList(node, context, {
    example: `[${shareExample}]`,
    item: (item, itemContext) => {
      const share = readShare(item, itemContext);
      if (share === undefined) return undefined;
      const other = byGuest.get(share.guest);
      if (other === undefined) byGuest.set(share.guest, share);
      else
        itemContext.report(
          failure('duplicate_share', { ...locateValue(item, itemContext), shown: share.guest, other: other.host }),
        );
      return other === undefined ? share : undefined;
    },
  });
  if (shares === undefined || shares.length > sharesLimit) return undefined;
  const [virtiofs, nineP] = shareTransports.map((each) => shares.find(({ transport }) => transport === each)?.guest);
  if (virtiofs !== undefined && nineP !== undefined) {
    context.report(failure('mixed_share_transports', { ...locateValue(node, context), virtiofs, nineP }));
    return undefined;
  }
  return shares.toSorted((left, right) => (left.guest < right.guest ? -1 : 1));
}

const transportSynonyms = { 'virtio-fs': 'virtiofs', 'virtio-9p': '9p', '9pfs': '9p', virtfs: '9p' } as const;

function readShare(node: YamlNode, context: ReadContext): DeclaredShare | undefined {
  const fields = readFields(node, context, {
    fields: [
      'host',
      'guest',
      'readonly',
      'transport',
      'cache',
      'inputs',
      'workdir',
      'same_path',
      'watch',
      'guest_dirs',
      'private',
    ],
    required: ['host', 'guest'],
    example: shareExample,
  });
  if (fields?.host === undefined || fields.guest === undefined) return undefined;
  const host = readHostPath(fields.host, childContext(context, '.host'));
  const guest = readMountPoint(fields.guest, childContext(context, '.guest'), '/src');
  const readonly =
    fields.readonly === undefined ? true : readBoolean(fields.readonly, childContext(context, '.readonly'));
  const transport =
    fields.transport === undefined
      ? null
      : readChoice(fields.transport, childContext(context, '.transport'), shareTransports, transportSynonyms);
  const cache = fields.cache === undefined ? false : readBoolean(fields.cache, childContext(context, '.cache'));
  const workdir = fields.workdir === undefined ? false : readBoolean(fields.workdir, childContext(context, '.workdir'));
  const inputs =
    fields.inputs === undefined
      ? null
      : readList(fields.inputs, childContext(context, '.inputs'), { example: '[scripts, app.conf]', item: readInput });
  if (host === undefined || guest === undefined || readonly === undefined || inputs === undefined) return undefined;
  if (transport === undefined || cache === undefined || workdir === undefined) return undefined;
  const samePath = fields.same_path !== undefined && readBoolean(fields.same_path, childContext(context, '.same_path'));
  const watch = fields.watch !== undefined && readBoolean(fields.watch, childContext(context, '.watch'));
  const guestDirs =
    fields.guest_dirs === undefined ? [] : readGuestDirs(fields.guest_dirs, childContext(context, '.guest_dirs'));
  const isPrivate = fields.private !== undefined && readBoolean(fields.private, childContext(context, '.private'));
  if (samePath === undefined || watch === undefined || guestDirs === undefined || isPrivate === undefined)
    return undefined;
  if (isPrivate && readonly && fields.readonly !== undefined) {
    const rule = 'the node can always write to its private copy. Remove readonly';
    context.report(
      failure('bad_setting', { ...locateValue(fields.readonly, childContext(context, '.readonly')), rule }),
    );
  }
  return {
    host,
    guest,
    readonly,
    ...(transport !== null && { transport }),
    ...(cache && { cache }),
    // `withSharePaths` settles the path once the host's directory is known.
    ...(samePath && { samePath: host }),
    ...(watch && { watch }),
    ...(guestDirs.length > 0 && { guestDirs }),
    ...(workdir && { workdir }),
    ...(isPrivate && { private: isPrivate }),
    ...(inputs !== null && { inputs }),
  };
}

function readInput(node: YamlNode, context: ReadContext): string | undefined {
  const path = readPath(node, context);
  if (path === undefined || !/^[/~]|(?:^|\/)\.\.(?:\/|$)/u.test(path)) return path;
  const rule = 'expected a path inside the shared directory and relative to it, such as scripts/setup.sh';
  context.report(failure('bad_path', { ...locateValue(node, context), rule }));
  return undefined;
}

/**
 * `[[ADDRESS:]HOST:][GUEST_ADDRESS:]GUEST[/PROTOCOL]`, where a guest address needs HOST, which can be empty or `auto`.
 * It has no flags, because the JSON Schema shares it.
 */
export const forwardPattern =
  /^(?:(?:([0-9.]+|localhost):)?([0-9-]*|[Aa][Uu][Tt][Oo]):(?:([0-9]+\.[0-9.]+|localhost|\[::1\]):)?)?([0-9-]+)(?:\/([Tt][Cc][Pp]|[Uu][Dd][Pp]))?$/;
export const portRangePattern = /^([1-9][0-9]{0,4})(?:-([1-9][0-9]{0,4}))?$/;

/** All forwards of a node go into one QEMU argument, which Linux limits to 128 KiB. */
const maxForwards = 2048;
const loopback = '127.0.0.1';
export const localhostNames: readonly string[] = ['localhost', '::1', '[::1]'];
const syntaxRule =
  'expected "[ADDRESS:]HOST:[GUEST_ADDRESS:]GUEST[/tcp|/udp]" with ports 1–65535 or ranges of ports, for example "8080:80", "3000:localhost:3000", or "80" for a free host port';
const ipv6Rule = 'the host address must be an IPv4 address. Omit it for localhost, where TCP also answers on ::1';
const limitRule = `a node can forward at most ${maxForwards} ports`;

/** One item of `vm_ports`, before its ranges are expanded. */
interface PortEntry {
  readonly address: string;
  /** Empty or `auto` if Paddock chooses the ports. */
  readonly host: string;
  readonly guestAddress: string;
  readonly guest: string;
  readonly protocol: Protocol;
}

/** The forwards of a node, one for each port, sorted by host port. Without an address they listen on loopback. */
export function readPorts(node: YamlNode, context: ReadContext): readonly PortForward[] | undefined {
  let remaining = maxForwards;
  const items = readList(node, context, {
    example: '["8080:80"]',
    item: (item, itemContext) => {
      const entry = item.kind === 'map' ? readPortMapping(item, itemContext) : readPortShorthand(item, itemContext);
      if (entry === undefined) return undefined;
      const expanded = expandPorts(entry, remaining);
      if ('rule' in expanded) {
        itemContext.report(failure('bad_port_forward', { ...locateValue(item, itemContext), rule: expanded.rule }));
        return undefined;
      }
      remaining -= expanded.length;
      return expanded;
    },
  });
  if (items === undefined) return undefined;
  // A repeated automatic forward asks for nothing new. Validation reports a repeated fixed port.
  const automatic = new Map(
    items
      .flat()
      .filter(isAutomatic)
      .map((forward) => [formatForward(forward), forward]),
  );
  return [...automatic.values(), ...items.flat().filter((forward) => !isAutomatic(forward))].sort(compareForwards);
}

function readPortShorthand(node: YamlNode, context: ReadContext): PortEntry | undefined {
  const text = readDigitsOrText(node, context);
  if (text === undefined) return undefined;
  // Without a match the guest port is empty, which expandPorts rejects.
  const [ipv6] = /^(?:\[[^\]]*\]|[\da-f]*::)/iu.exec(text) ?? [];
  const [, address = ipv6 ?? loopback, host = '', guestAddress = managementAddress, guest = '', protocol] =
    forwardPattern.exec(text.toLowerCase()) ?? [];
  return {
    address: address === 'localhost' ? loopback : address,
    host,
    guestAddress: localhostNames.includes(guestAddress) ? guestLocalhost : guestAddress,
    guest,
    protocol: protocol === 'udp' ? 'udp' : 'tcp',
  };
}

function readPortMapping(node: YamlNode, context: ReadContext): PortEntry | undefined {
  const fields = readFields(node, context, {
    fields: ['host', 'guest', 'address', 'guest_address', 'protocol'],
    required: ['guest'],
    example: '{host: 8080, guest: 80}',
  });
  if (fields?.guest === undefined) return undefined;
  const host = fields.host === undefined ? '' : readDigitsOrText(fields.host, childContext(context, '.host'));
  const guest = readDigitsOrText(fields.guest, childContext(context, '.guest'));
  const address =
    fields.address === undefined ? loopback : readAddress(fields.address, childContext(context, '.address'));
  const protocol =
    fields.protocol === undefined
      ? 'tcp'
      : readChoice(fields.protocol, childContext(context, '.protocol'), ['tcp', 'udp']);
  const guestAddress =
    fields.guest_address === undefined
      ? managementAddress
      : readGuestAddress(fields.guest_address, childContext(context, '.guest_address'));
  if (host === undefined || guest === undefined || address === undefined || protocol === undefined) return undefined;
  return guestAddress === undefined ? undefined : { address, host, guestAddress, guest, protocol };
}

function readGuestAddress(node: YamlNode, context: ReadContext): string | undefined {
  const isLocalhost = node.kind === 'scalar' && localhostNames.includes(node.text.toLowerCase());
  return isLocalhost ? guestLocalhost : readAddress(node, context);
}

function readDigitsOrText(node: YamlNode, context: ReadContext): string | undefined {
  return node.kind === 'scalar' && node.tag === null && /^[0-9]+$/.test(node.text)
    ? node.text
    : readText(node, context);
}

/** The forwards of an entry, or the rule that it breaks. */
function expandPorts(entry: PortEntry, limit: number): readonly PortForward[] | { readonly rule: string } {
  if (entry.address.includes(':')) return { rule: ipv6Rule };
  const guest = parseRange(entry.guest);
  const isFixed = !['', 'auto'].includes(entry.host.toLowerCase());
  const host = isFixed ? parseRange(entry.host) : guest;
  if (host === null || guest === null || ipv4Octets(entry.address) === null) return { rule: syntaxRule };
  const [network = 0] = ipv4Octets(entry.guestAddress) ?? [];
  if (network === 127 && entry.protocol === 'udp')
    return { rule: "only a TCP forward can reach the guest's loopback interface" };
  if (network === 0 || network >= 224)
    return { rule: 'the guest address must be an IPv4 address of the node, for example "8080:10.10.10.10:80"' };
  if (host.length !== guest.length)
    return { rule: 'the host and guest ranges must have the same length, for example "8000-8002:80-82"' };
  if (host.length > limit) return { rule: limitRule };
  return Array.from({ length: host.length }, (_, offset) => ({
    hostAddress: entry.address,
    hostPort: isFixed ? host.first + offset : automaticPort,
    guestPort: guest.first + offset,
    ...(entry.guestAddress === managementAddress ? {} : { guestAddress: entry.guestAddress }),
    ...(entry.protocol === 'udp' ? { protocol: entry.protocol } : {}),
  }));
}

function parseRange(text: string): { readonly first: number; readonly length: number } | null {
  const match = portRangePattern.exec(text);
  if (match === null) return null;
  const first = Number(match[1]);
  const last = Number(match[2] ?? first);
  return first <= last && last <= 65_535 ? { first, length: last - first + 1 } : null;
}

function compareForwards(left: PortForward, right: PortForward): number {
  return (
    left.hostPort - right.hostPort ||
    compareText(left.hostAddress, right.hostAddress) ||
    compareText(left.protocol ?? 'tcp', right.protocol ?? 'tcp') ||
    left.guestPort - right.guestPort ||
    compareText(left.guestAddress ?? '', right.guestAddress ?? '')
  );
}
