import { expect, it } from 'vitest';
import { findCatalogImage, matchesVersion, nearestImageName } from '../../../../src/core/image/catalog.ts';
import { parseChecksums } from '../../../../src/core/image/publishers.ts';
import { variables } from '../../../../src/core/manifest/variables.ts';
import { normalizeImage, parseImageSelector } from '../../../../src/core/image/selector.ts';

const normalize = (text) => normalizeImage(parseImageSelector(text), null);

it.each([
  ['u24', 'u24 u24:latest u24@24.04 ubuntu ubuntu:24.04 ubuntu-24.04 ubuntu2404 ubuntu:noble noble'],
  ['u22', 'ubuntu@22.04 jammy'],
  ['d12', 'debian:12 debian12 bookworm'],
  ['el9', 'rocky9 rocky-9 rockylinux:9 el9@9'],
  ['el8@8.10', 'rocky:8.10 rocky@8.10 el8@8.10'],
  ['alma10', 'almalinux:10 alma10'],
  ['cs9', 'cs9 c9s centos centos9 centos:9 centos-stream centos-stream9 centos-stream-9 centos:stream9 stream9'],
  ['cs10', 'c10s centos10 centos@10 centos-stream:10 centos-stream@10 centos-10-stream centos10-stream'],
  ['cs10@20260818.0', 'cs10@20260818.0 centos-stream:10@20260818.0'],
  ['fedora@43', 'fedora43 fedora:43 f43 fedora@43'],
  ['u24@20260705', 'ubuntu:24.04@20260705 noble@20260705'],
])('resolves the spellings of %s', (alias, spellings) => {
  for (const text of spellings.split(' ')) {
    expect([findCatalogImage(text)?.alias, findCatalogImage(normalize(text))?.alias], text).toEqual([alias, alias]);
  }
});

it('stores names as written, except distribution:release', () => {
  expect(['noble', 'ubuntu-24.04', 'u24@24.04', 'ubuntu:24.04'].map(normalize)).toEqual([
    'noble:stable',
    'ubuntu-24.04:stable',
    'u24@24.04',
    'u24:stable',
  ]);
});

it.each([
  ['nobel:stable', 'noble'],
  ['ubunut:24.04', 'ubuntu:24.04'],
  ['u24:edge', 'u24'],
  ['u24@22.04', 'u24'],
  ['el9:stable~8.10', 'el9'],
  ['el9@9/../x', 'el9'],
  ['mini:stable', 'local-mini'],
  ['windows', null],
])('does not know %s and suggests %s', (selector, nearest) => {
  expect([findCatalogImage(selector), nearestImageName(selector, ['local-mini'])]).toEqual([null, nearest]);
});

it('keeps 8.1 and 8.10 apart', () => {
  expect(['8.1', '8.10'].map((prefix) => matchesVersion('8.10-20240528.0', prefix))).toEqual([false, true]);
  expect(variables.vm_version.read({ kind: 'scalar', style: 'plain', text: '8.10', tag: null }, {})).toBe('8.10');
});

it.each([
  'HEX *a.img\r\n',
  'HEX  a.img',
  'HEX\n',
  '-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n# a.img: 5 bytes\nSHABITS (a.img) = HEX\n',
])('reads the checksum format %j', (format) => {
  for (const bits of [256, 512]) {
    const text = format.replace('BITS', bits).replace('HEX', 'A'.repeat(bits / 4));
    expect(parseChecksums(text, 'a.img')).toEqual([{ file: 'a.img', checksum: `sha${bits}:${'a'.repeat(bits / 4)}` }]);
  }
  expect(parseChecksums(format.replace('HEX', 'a'.repeat(40)), 'a.img')).toEqual([]);
});
