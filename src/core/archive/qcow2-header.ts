// Checks the header of an untrusted qcow2 file. QEMU opens the files that a header names, even for `qemu-img info`, so
// this check comes first. The format is specified in QEMU's docs/interop/qcow2.txt.

/** The header, its extensions and the name of the backing file are in the first cluster, which has at most this size. */
export const maxClusterBytes = 2 * 2 ** 20;

const magic = 0x514649fb;
const offsets = {
  version: 4,
  backingName: 8,
  backingNameBytes: 16,
  clusterBits: 20,
  size: 24,
  encryption: 32,
  incompatibleFeatures: 72,
  headerBytes: 100,
} as const;
const version2HeaderBytes = 72;
const version3HeaderBytes = 104;
const corruptBit = 0b10n;
const dataFileBit = 0b100n;
/** The dirty bit, the compression type and extended L2 entries. */
const harmlessFeatures = 0b11001n;
const extensionTypes = { end: 0, backingFormat: 0xe2792aca, dataFile: 0x44415441 } as const;

export interface ExpectedImage {
  /** The exact name in the header, or null for a self-contained image. */
  readonly backingFile: string | null;
  /** Null accepts any size. */
  readonly sizeBytes: number | null;
}

export function isQcow2(start: Uint8Array): boolean {
  return start.length >= 4 && viewOf(start).getUint32(0) === magic;
}

/** `start` is the first `maxClusterBytes` of the file. Returns text to follow the file's name, or null if it is valid. */
export function findHeaderProblem(start: Uint8Array, expected: ExpectedImage): string | null {
  if (!isQcow2(start) || start.length < version3HeaderBytes) return 'is not a qcow2 image';
  const view = viewOf(start);
  const version = view.getUint32(offsets.version);
  if (version !== 2 && version !== 3) return `has qcow2 version ${version}`;
  if (view.getUint32(offsets.encryption) !== 0) return 'is encrypted';
  const features = version === 2 ? 0n : view.getBigUint64(offsets.incompatibleFeatures);
  const extensions = readExtensions(start, version === 2 ? version2HeaderBytes : view.getUint32(offsets.headerBytes));
  if (extensions === null) return 'has an invalid header';
  if ((features & dataFileBit) !== 0n || extensions.some(({ type }) => type === extensionTypes.dataFile))
    return 'has an external data file';
  if ((features & corruptBit) !== 0n) return 'is marked corrupt';
  if ((features & ~harmlessFeatures) !== 0n) return 'uses unknown qcow2 features';
  const sizeBytes = Number(view.getBigUint64(offsets.size));
  if (expected.sizeBytes !== null && sizeBytes !== expected.sizeBytes)
    return `has a disk of ${sizeBytes} bytes instead of ${expected.sizeBytes}`;
  return findBackingProblem(start, extensions, expected.backingFile);
}

function findBackingProblem(start: Uint8Array, extensions: readonly Extension[], wanted: string | null): string | null {
  const view = viewOf(start);
  const offset = Number(view.getBigUint64(offsets.backingName));
  const name = offset === 0 ? null : decode(start, offset, view.getUint32(offsets.backingNameBytes));
  if (name !== wanted)
    return `has ${name === null ? 'no image' : JSON.stringify(name)} as its backing file instead of ${wanted ?? 'none'}`;
  // Opened as another format, the base image could name further files.
  const formats = extensions.filter(({ type }) => type === extensionTypes.backingFormat);
  const isBackedByQcow2 = formats.length === 1 && formats[0]?.text === 'qcow2';
  return name === null || isBackedByQcow2 ? null : 'does not name qcow2 as the format of its backing file';
}

interface Extension {
  readonly type: number;
  readonly text: string;
}

/** As in QEMU, the list ends at its end marker, at the name of the backing file or with the first cluster. */
function readExtensions(start: Uint8Array, headerBytes: number): readonly Extension[] | null {
  const view = viewOf(start);
  const clusterBytes = 2 ** view.getUint32(offsets.clusterBits);
  const end = Number(view.getBigUint64(offsets.backingName)) || clusterBytes;
  if (clusterBytes > start.length || end > clusterBytes) return null;
  const extensions: Extension[] = [];
  for (let position = headerBytes; position < end; ) {
    if (position + 8 > end) return null;
    const [type, bytes] = [view.getUint32(position), view.getUint32(position + 4)];
    if (type === extensionTypes.end) break;
    extensions.push({ type, text: decode(start, position + 8, bytes) });
    position += 8 + Math.ceil(bytes / 8) * 8;
  }
  return extensions;
}

function decode(bytes: Uint8Array, offset: number, length: number): string {
  return Array.from(bytes.subarray(offset, offset + length), (byte) => String.fromCharCode(byte)).join('');
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
