import { expect, test } from 'vitest';
import { oneHost, resolved } from './resolve-text.ts';

const notices = (image, disk) => resolved(oneHost(`vm_image: ${image}`, `vm_disk: ${disk}`)).notices;

test.each([
  ['el9', '8G', '10GiB'],
  ['el9@9.6', '10239M', '10GiB'],
  ['ubuntu:22.04', '2', '3GiB'],
])('warns that %s does not fit in %s and suggests %s', (image, disk, suggested) => {
  expect(notices(image, disk)).toMatchObject([
    {
      level: 'warning',
      reason: 'image_too_large',
      at: { line: 5 },
      message: expect.stringContaining(`to ${suggested}`),
    },
  ]);
  expect(notices(image, suggested)).toEqual([]);
});

test('does not warn about a local image or the default size', () => {
  expect(notices('local-mini', '1G')).toEqual([]);
  expect(resolved(oneHost('vm_image: el9')).notices).toEqual([]);
});

test('warns once about an inherited size and ignores skipped hosts', () => {
  const lab = resolved(`all:
  vars: { vm_image: el9, vm_disk: 8G }
  hosts:
    10.10.10.10: { vm_skip: true, vm_disk: 1G }
    10.10.10.11:
    10.10.10.12:
`);
  expect(lab.notices).toMatchObject([{ reason: 'image_too_large', at: { line: 2 } }]);
});
