import { describe, expect, it } from 'vitest';
import { cachePaths, serializeImageRecord, parseImageRecord } from '../../../../src/core/image/records.ts';
import { checkImport, detectUnsupportedFormat } from '../../../../src/core/image/facts.ts';
import { imageJson, imageListText } from '../../../../src/ui/images.ts';

const digest = `sha256:${'ab'.repeat(32)}`;
const image = {
  alias: 'local-mini',
  arch: 'amd64',
  file: '/cache/x.qcow2',
  digest,
  virtualSizeBytes: 512 * 1024 * 1024,
  boot: 'both',
  origin: 'built from the recipe mini',
  addedAt: '2026-01-02T03:04:05.000Z',
  shareTransports: ['virtiofs'],
};
const { shareTransports: _ways, ...shown } = image;
const { file: _file, ...kept } = shown;
const record = { ...kept, recipe: { name: 'mini', digest } };
const facts = {
  format: 'qcow2',
  virtualSizeBytes: 512,
  actualSizeBytes: 0,
  backingFile: null,
  corrupt: false,
  externalDataFile: null,
  snapshots: [],
};

describe('image records', () => {
  it('round-trip through serialization', () => {
    expect(parseImageRecord(serializeImageRecord(record))).toEqual({ schema: 1, ...record });
  });

  it.each([
    ['no JSON', '{'],
    ['another schema', JSON.stringify({ schema: 2, ...record })],
    ['a name with path traversal', serializeImageRecord({ ...record, alias: 'local-../x' })],
    ['an invalid digest', serializeImageRecord({ ...record, digest: 'sha256:../../etc' })],
  ])('refuse %s', (_what, text) => {
    expect(parseImageRecord(text)).toBeNull();
  });

  it('use the digest without a colon as the file name', () => {
    expect(cachePaths.image(digest)).toBe(`images/sha256-${'ab'.repeat(32)}.qcow2`);
  });
});

describe('checkImport', () => {
  it.each([
    [{ backingFile: '/b' }, /has a backing file/],
    [{ externalDataFile: '/d' }, /has an external data file/],
    [{ corrupt: true }, /corrupt/],
    [{ virtualSizeBytes: 0 }, /empty/],
    [{ virtualSizeBytes: 513 }, /not a multiple of 512/],
  ])('refuses %j', (change, words) => {
    expect(checkImport({ ...facts, ...change })).toMatch(words);
  });

  it('accepts a self-contained image', () => {
    expect(checkImport(facts)).toBeNull();
  });
});

describe('foreignFormat', () => {
  it.each([
    ['KDMV....', 'VMDK'],
    ['vhdxfile', 'VHDX'],
    ['QFI\xfb\0\0\0\x03', null],
    ['', null],
    ['KDM', null],
  ])('reads %j', (start, name) => {
    expect(detectUnsupportedFormat(Buffer.from(start, 'latin1'))).toBe(name);
  });
});

describe('image list', () => {
  it('prints one line per image, or how to get the first image', () => {
    expect(
      imageListText({ images: [{ ...image, problem: null }], damagedRecords: [], templates: [] }, {})
        .split('\n')
        .slice(0, 2),
    ).toEqual([
      'IMAGE       ARCH   SIZE    BOOT        ADDED       DIGEST        ORIGIN',
      'local-mini  amd64  512MiB  bios, uefi  2026-01-02  abababababab  built from the recipe mini',
    ]);
    expect(imageListText({ images: [], damagedRecords: [], templates: [] }, {})).toContain('paddock image build mini');
  });

  it('lists damaged entries', () => {
    const text = imageListText(
      {
        images: [{ ...image, problem: 'is gone' }],
        damagedRecords: ['/cache/bad.json'],
        templates: [],
      },
      {},
    );
    expect(text.split('\n').slice(2, 4)).toEqual([
      'warning: local-mini: /cache/x.qcow2 is gone',
      'warning: /cache/bad.json: image metadata is damaged or has an unsupported format',
    ]);
  });

  it('gives scripts exactly the expected fields', () => {
    expect(imageJson({ ...image, extra: 1 })).toEqual(shown);
  });
});
