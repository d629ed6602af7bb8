import { createHash } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { buildFat12Volume } from '../../../../src/core/guest/fat12.ts';
import { readFat12 } from './read-fat12.ts';

const three = [
  { name: 'meta-data', bytes: new TextEncoder().encode('instance-id: "x"\n') },
  { name: 'user-data', bytes: new TextEncoder().encode(`#cloud-config\n${'k: "v"\n'.repeat(300)}`) },
  { name: 'network-config', bytes: new TextEncoder().encode('version: 2\n') },
];

describe('fat12Volume', () => {
  it('produces stable bytes for the same files', () => {
    const digest = createHash('sha256').update(buildFat12Volume('CIDATA', three)).digest('hex');
    expect(digest).toBe('22a723a79a62fa55d4d75fb0deb45439cff28feb91cdbaa143feacf97ed2d4c3');
  });

  it('changes the volume id when one byte changes', () => {
    const changed = three.map((file) =>
      file.name === 'meta-data' ? { ...file, bytes: new TextEncoder().encode('instance-id: "y"\n') } : file,
    );
    expect(volumeId(buildFat12Volume('CIDATA', changed))).not.toBe(volumeId(buildFat12Volume('CIDATA', three)));
  });

  it('gives an empty file no cluster', () => {
    const [file] = readFat12(buildFat12Volume('CIDATA', [{ name: 'vendor-data', bytes: new Uint8Array(0) }]));
    expect(file).toMatchObject({ name: 'vendor-data', short: 'VENDOR~1   ', chain: [] });
  });

  it('generates distinct short names for long names with a common prefix', () => {
    const files = ['user-data', 'user-data-1', 'user-data-2'].map((name) => ({
      name,
      bytes: new TextEncoder().encode(name),
    }));
    expect(readFat12(buildFat12Volume('CIDATA', files)).map((file) => file.short)).toEqual([
      'USER-D~1   ',
      'USER-D~2   ',
      'USER-D~3   ',
    ]);
  });

  it('doubles in size for large files and rejects files that fit no layout', () => {
    expect(buildFat12Volume('CIDATA', [{ name: 'big', bytes: new Uint8Array(1024 * 1024) }]).length).toBe(
      2 * 1024 * 1024,
    );
    expect(() => buildFat12Volume('CIDATA', [{ name: 'big', bytes: new Uint8Array(8 * 1024 * 1024) }])).toThrow(
      RangeError,
    );
  });

  it('round-trips files of any name and size', () => {
    const names = fc.uniqueArray(fc.stringMatching(/^[a-z][a-z0-9._-]{0,39}$/), { minLength: 1, maxLength: 12 });
    const sizes = fc.array(fc.integer({ min: 0, max: 20_000 }), { minLength: 12, maxLength: 12 });
    fc.assert(
      fc.property(names, sizes, (someNames, someSizes) => {
        const files = someNames.map((name, index) => ({
          name,
          bytes: new Uint8Array(someSizes[index] ?? 0).fill(index + 1),
        }));
        const read = readFat12(buildFat12Volume('CIDATA', files));
        expect(read.map(({ name }) => name)).toEqual(someNames);
        expect(
          files.filter((file, index) => !Buffer.from(file.bytes).equals(read[index]?.bytes ?? new Uint8Array(0))),
        ).toEqual([]);
        const clusters = read.flatMap((file) => file.chain);
        expect(new Set(clusters).size).toBe(clusters.length);
      }),
      { numRuns: 60 },
    );
  });
});

function volumeId(volume) {
  return new DataView(volume.buffer).getUint32(39, true);
}
