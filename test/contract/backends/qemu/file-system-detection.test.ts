import { expect, test } from 'vitest';
import { fileSystemBySignature, firstDataOffset, signatureBytes } from '../../../../src/backends/qemu/storage/qcow2.ts';

test('detects a file system by its signature', () => {
  const start = new Uint8Array(signatureBytes);
  expect(fileSystemBySignature(start)).toBeNull();
  start.set([0x53, 0xef], 1080);
  expect(fileSystemBySignature(start)).toBe('ext4');
  start.set(Buffer.from('XFSB'));
  expect(fileSystemBySignature(start)).toBe('xfs');
  expect(fileSystemBySignature(new Uint8Array())).toBeNull();
});

test('locates the first data of an image from its map', () => {
  const range = { start: 0, length: 65536, depth: 0, present: true, zero: false, data: true, offset: 327680 };
  expect(firstDataOffset(JSON.stringify([range]))).toBe(327680);
  const { offset: _, ...unwritten } = range;
  for (const text of ['', '[]', 'null', '[null]', JSON.stringify([unwritten])])
    expect(firstDataOffset(text)).toBeNull();
});
