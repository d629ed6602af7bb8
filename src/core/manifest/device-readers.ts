// The value type of `vm_disks`, and the ids of data disks.
import * as z from 'zod';
import { rootSerial, seedSerial } from '../spec/devices.ts';
import { isRawDisk } from '../spec/disks.ts';
import type { DiskSpec } from '../spec/spec.ts';
import { bytesPerUnit, formatSize } from '../spec/units.ts';
import { mountOptions } from './mount-options.ts';
import { boolean, choice, mountPoint, size, type SizeRule, text } from './value-readers.ts';
import {
  type Fields,
  invalid,
  type Invalid,
  objectSchema,
  unlessEmpty,
  unreadMapping,
  withoutUnset,
} from './value-type.ts';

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
const diskNamePattern = /^[A-Za-z][A-Za-z0-9_-]{0,19}$/;

/** The `disk` commands accept `root` for the root disk. */
const reservedDiskNames = ['root', rootSerial, seedSerial];

const diskNameText = text.withSchema(() => z.string().regex(diskNamePattern));
const diskName = diskNameText.refine((name, input) => {
  const isReserved = reservedDiskNames.includes(name);
  if (diskNamePattern.test(name) && !isReserved) return name;
  const rule = isReserved
    ? 'this name is reserved. Choose another'
    : 'a disk name starts with a letter and has at most 20 letters, digits, "-" and "_", for example osd0';
  return input.reject('bad_raw_disk', { rule });
});

// The guest reads its setup line by line, which drops a trailing space.
const diskPath = mountPoint('/data').refine((path, input) =>
  path.endsWith(' ') ? input.reject('bad_disk_id', { id: diskId(path) }) : path,
);

const fileSystems = ['auto', 'xfs', 'ext4'] as const;

const diskFields = {
  path: diskPath.optional(),
  name: diskName.optional(),
  size: size(diskSizeRule).optional('GiB, or a size with a unit; default 128'),
  fs: choice([...fileSystems, 'none']).optional(),
  persistent: boolean.optional('kept by destroy and recreate; default false'),
  options: mountOptions('auto').optional('mount options, such as noatime'),
};

/** Editors see a mounted disk and a raw disk as two forms. */
function diskSchema(): z.ZodType {
  const { path: _path, name: _name, options, ...common } = diskFields;
  const path = diskPath.required('mount point, which also identifies the disk');
  const name = diskName.required('identifies the disk, which is /dev/disk/by-id/virtio-NAME');
  const mounted = objectSchema({ path, ...common, fs: choice(fileSystems).optional(), options });
  return mounted.or(objectSchema({ ...common, fs: choice(['none']).required(), name }));
}

function readDisk(fields: Fields<typeof diskFields>): DiskSpec | Invalid {
  const fs = fields.has('fs') ? fields.get('fs') : 'auto';
  const path = fs && readPathOrName(fields, isRawDisk({ fs }));
  const sizeBytes = fields.get('size') ?? defaultDiskBytes;
  const persistent = fields.get('persistent') ?? false;
  const options = unlessEmpty(fields.get('options', mountOptions(fs ?? 'auto').read));
  if (fields.hasErrors || fs === undefined || path === undefined) return invalid;
  if (fs === 'xfs' && sizeBytes < minXfsBytes)
    return fields.inputOf('size').reject('disk_too_small', { fs, suggestion: formatSize(minXfsBytes) });
  return withoutUnset({ id: diskId(path), path, sizeBytes, fs, persistent, options });
}

/** A raw disk has a name, and every other disk has a path. Returns undefined after reporting an error. */
function readPathOrName(fields: Fields<typeof diskFields>, isRaw: boolean): string | undefined {
  const key = isRaw ? 'name' : 'path';
  if (isRaw && fields.has('path')) {
    const rule = `a disk with fs: none is not mounted, so it has a name instead of a path, for example ${rawDiskExample}`;
    fields.inputOf('path').reject('bad_raw_disk', { rule });
  } else if (!isRaw && fields.has('name')) {
    const rule = 'only a raw disk has a name. Set fs: none, or identify the disk by its path alone';
    fields.inputOf('name').reject('bad_raw_disk', { rule });
  } else if (fields.has(key)) return fields.get(key);
  else fields.rejectMissing(key, isRaw ? rawDiskExample : diskExample);
  return undefined;
}

const disk = unreadMapping({ fields: diskFields, example: diskExample }).refine(readDisk).withSchema(diskSchema);

const diskList = disk.list({
  example: `[${diskExample}]`,
  limit: { max: disksLimit, reason: 'too_many_disks', noun: 'disks' },
  check(added, earlier, input) {
    const other = earlier.find(({ id }) => id === added.id);
    return other ? input.reject('duplicate_disk', { shown: added.path, id: added.id, other: other.path }) : added;
  },
});

/** Data disks of one node: the raw disks in the order of the manifest, then the others sorted by id. */
export const disks = diskList
  .refine((all): readonly DiskSpec[] => {
    const mounted = all.filter((each) => !isRawDisk(each)).sort((left, right) => (left.id < right.id ? -1 : 1));
    return [...all.filter(isRawDisk), ...mounted];
  })
  .withWriter({ write: (all) => all.map(writeDisk) });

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
