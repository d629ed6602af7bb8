import { expect, it } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { expandChecksum } from '../../../../src/core/image/selector.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { readText } from '../manifest/resolve-text.ts';

const hex = 'ab12'.repeat(16);
const url = 'https://images.example.com/golden.qcow2';

const withImage = (image) =>
  readText(`all:\n  hosts:\n    10.10.10.10:\n      nodename: a\n      vm_image: ${image}\n`);

it.each([
  [hex, hex],
  [`SHA256:${hex.toUpperCase()}`, hex],
  ['1'.repeat(64), '1'.repeat(64)],
  ['0'.repeat(63) + '7', '0'.repeat(63) + '7'],
  [`${'1'.repeat(61)}e10`, `${'1'.repeat(61)}e10`],
])('reads the checksum %s', (written, digest) => {
  const { nodes, imageUrls } = withImage(`{ url: ${url}, sha256: ${written} }`).value;
  expect([nodes[0].spec.image, imageUrls]).toEqual([`sha256:${digest}`, { [`sha256:${digest}`]: url }]);
});

it.each([
  [`{ url: "https://u:hidden@h/a" }`, 'missing_field'],
  [`{ sha256: ${hex} }`, 'missing_field'],
  [`{ url: "https://u:hidden@h/a", sha256: abc }`, 'bad_image'],
  [`{ url: "ftp://u:hidden@h/a", sha256: ${hex} }`, 'bad_image'],
  [`{ url: "https://u:hidden/@h/a", sha256: ${hex} }`, 'bad_image'],
  [`{ url: "https://u:hidden@{{ host }}/a", sha256: ${hex} }`, 'jinja_value'],
  [`{ url: https://h/a?x=1,sig=hidden, sha256: ${hex} }`, 'unknown_field'],
  [`{ url: ${hex}, sha256: "https://u:hidden@h/a" }`, 'bad_image'],
  ['https://u:hidden@h/a', 'bad_image'],
  ['sha256:abc', 'bad_image'],
  [`{ url: ${url}, sha256: ${hex} }\n      vm_version: 1`, 'version_conflict'],
])('refuses %s with its line and without the credentials', (image, reason) => {
  const { failures } = withImage(image);
  expect(failures[0].reason).toBe(reason);
  expect(describeFailure(failures[0]).message).toMatch(/^paddock\.yml:[56]:/);
  expect(JSON.stringify(failures)).not.toContain('hidden');
});

it.each([
  [url, { [`sha256:${hex}`]: url }],
  ['https://u:hidden@h/a', undefined],
  ['https://h/a?sig=hidden', undefined],
])('saves a manifest with %s under the same specs', (written, savedUrls) => {
  const image = `{ url: "${written}", sha256: ${hex} }`;
  const hosts = `{ 10.10.10.10: { nodename: a }, 10.10.10.11: { nodename: b, vm_image: ${image} } }`;
  const lab = readText(`all: { vars: { vm_image: ${image} }, hosts: ${hosts} }`).value;
  const text = renderSavedManifest(lab);
  const saved = readText(text).value;
  expect(text).not.toContain('hidden');
  expect([saved.envelope, saved.imageUrls]).toEqual([lab.envelope, savedUrls]);
  expect(saved.nodes.map(({ spec }) => spec)).toEqual(lab.nodes.map(({ spec }) => spec));
});

it('expands only the start of a checksum that is unique', () => {
  const known = [`sha256:${hex}`, `sha256:${hex}`, `sha256:ab12${'0'.repeat(60)}`];
  expect(['SHA256:AB12A', 'sha256:ab12', 'u24'].map((text) => expandChecksum(text, known))).toEqual([
    known[0],
    'sha256:ab12',
    'u24',
  ]);
});
