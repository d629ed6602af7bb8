import { expect, test } from 'vitest';
import {
  locateL1Table,
  lastClusterOffset,
  qcow2HeaderBytes,
  l2TableOffsets,
} from '../../../../src/backends/qemu/storage/qcow2.ts';

const copied = 2n ** 63n;
const packed = 2n ** 62n;

/** Places the data at an offset, as in a file. */
function table(...entries: readonly bigint[]): Uint8Array {
  const bytes = new Uint8Array(3 + entries.length * 8);
  const view = new DataView(bytes.buffer, 3);
  entries.forEach((entry, at) => {
    view.setBigUint64(at * 8, entry);
  });
  return bytes.subarray(3);
}

test('lists referenced tables by descending offset', () => {
  const entries = table(copied | 0x50000n, 0n, copied | 0x12_3456_0000n, 0x40000n);
  expect(l2TableOffsets(entries)).toEqual([0x12_3456_0000, 0x50000, 0x40000]);
  expect(l2TableOffsets(table())).toEqual([]);
});

test.each([
  ['nothing', 16, [0n, 0n], 0],
  ['clusters, whether or not a snapshot has them too', 16, [copied | 0x70000n, 0x60000n], 0x70000],
  ['an offset beyond 4 GiB', 16, [copied | 0xff_ffff_ffff_0000n], 0xff_ffff_ffff_0000],
  ['an allocated zero cluster', 16, [copied | 0x60000n, copied | 0x90001n], 0x60000],
  ['an unallocated zero cluster', 16, [1n], 0],
  ['a compressed cluster with its length in the high bits', 16, [packed | (0x7fn << 54n) | 0x80123n], 0x80123],
  ['one of 2 MiB', 21, [packed | (0x1fffn << 49n) | 0x1_0000_0001n], 0x1_0000_0001],
  ['one of 512 bytes', 9, [packed | (1n << 61n) | 0x1000_0000_0000n], 0x1000_0000_0000],
])('finds the last offset in a table that references %s', (_, clusterBits, entries, last) => {
  expect(lastClusterOffset(table(...entries), clusterBits)).toBe(last);
});

function header({ version = 3, features = 0n, bits = 16 } = {}): Uint8Array {
  const bytes = new Uint8Array(qcow2HeaderBytes);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, 0x514649fb);
  view.setUint32(4, version);
  view.setUint32(20, bits);
  view.setUint32(36, 4);
  view.setBigUint64(40, 0x30000n);
  view.setBigUint64(72, features);
  return bytes;
}

test('reads the L1 table location regardless of the dirty, corrupt and compression flags', () => {
  const found = { offset: 0x30000, bytes: 32, clusterBits: 16 };
  expect(locateL1Table(header())).toEqual(found);
  expect(locateL1Table(header({ features: 0b1011n }))).toEqual(found);
  // The older format uses these bytes for something else.
  expect(locateL1Table(header({ version: 2, features: 0xe2792aca0000n }))).toEqual(found);
});

test.each([
  ['whose data are in another file', { features: 0b100n }],
  ['with larger entries', { features: 0b10000n }],
  ['with a feature that is not known here', { features: 2n ** 40n }],
  ['of a later version', { version: 4 }],
  ['with clusters that QEMU does not have', { bits: 22 }],
])('returns no result for an image %s', (_, changes) => {
  expect(locateL1Table(header(changes))).toBeNull();
  expect(locateL1Table(header().subarray(1))).toBeNull();
});
