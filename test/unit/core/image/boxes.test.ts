import { expect, test } from 'vitest';
import { isBoxFile } from '../../../../src/core/image/box-files.ts';
import { imageForBox } from '../../../../src/core/image/boxes.ts';
import { findCatalogImage } from '../../../../src/core/image/catalog.ts';

const boxes = [
  ['u22', 'same', 'ubuntu/jammy64 generic/ubuntu2204 gusztavvargadr/ubuntu-server-2204-lts jammy64'],
  ['u24', 'same', 'bento/ubuntu-24.04 bento/ubuntu-24.04-arm64 cloud-image/ubuntu-24.04 Acme/Ubuntu_24.04.1_x86_64'],
  ['u20', 'same', 'geerlingguy/ubuntu2004 ubuntu/focal64 bento/ubuntu-20.04'],
  ['u18', 'same', 'hashicorp/bionic64 generic/ubuntu1804'],
  ['u18', 'other_release', 'yk0/ubuntu-xenial ubuntu/trusty32'],
  ['u22', 'other_release', 'ubuntu/kinetic64 ubuntu/hirsute64'],
  ['u24', 'other_release', 'ubuntu/lunar64 generic/ubuntu2310 bento/ubuntu-24.10'],
  ['d12', 'same', 'debian/bookworm64 bento/debian-12.5 generic/debian12'],
  ['d11', 'same', 'debian/bullseye64 bento/debian-11 acme/debian115'],
  ['d11', 'other_release', 'debian/contrib-buster64 generic/debian10 acme/debian87 acme/debian810'],
  ['d13', 'same', 'debian/trixie64'],
  ['cs9', 'same', 'centos/stream9 generic/centos9s bento/centos-stream-9 boxomatic/centos-9-stream'],
  ['cs10', 'same', 'acme/centos10'],
  ['el8', 'other_release', 'centos/7 puppetlabs/centos-7.2-64-nocm acme/centos65 acme/centos71 acme/centos610'],
  ['cs10', 'other_release', 'centos/stream11'],
  ['el8', 'same', 'generic/rocky8 bento/rockylinux-8.9'],
  ['el9', 'same', 'acme/rocky93 rockylinux/9 bento/rocky-linux-9'],
  ['alma9', 'same', 'almalinux/9 generic/alma9'],
  ['el8', 'other_distribution', 'generic/alma8 generic/oracle8 centos/8 centos/stream8'],
  ['el9', 'other_distribution', 'generic/rhel9 oraclelinux/9'],
  ['el8', 'other_release', 'generic/rhel7 oraclelinux/7'],
  ['fedora@44', 'same', 'fedora/44-cloud-base'],
  ['fedora@41', 'same', 'bento/fedora-41'],
  ['fedora', 'same', 'bento/fedora-latest'],
  ['fedora', 'other_release', 'generic/fedora32'],
].flatMap(([image, match, names]) => names.split(' ').map((box) => [box, image, match]));

test.each(boxes)('%s gives %s (%s)', (box, image, match) => {
  expect(imageForBox(box)).toEqual({ image, match });
  expect(findCatalogImage(image)?.alias).toBe(image);
});

test.each([
  ...['rdbreak/rhel8node', 'CumulusCommunity/cumulus-vx', 'freebsd/FreeBSD-14.1-RELEASE', 'opensuse/Leap-15.6.x86_64'],
  ...['laravel/homestead', 'generic/alpine318', 'bento/amazonlinux-2', 'acme/ubuntu-22.04-desktop', 'debian/testing64'],
  ...[
    'acme/ubuntu',
    'acme/ubuntu64',
    'acme/centos64',
    'acme/centos1905',
    'acme/debian-jammy',
    'acme/constructor',
    'images/ubuntu/jammy64',
    'base',
    '',
  ],
])('%s gives no image', (box) => {
  expect(imageForBox(box)).toBeNull();
});

test.each([
  ['package.box', true],
  ['../boxes/A.BOX', true],
  ['https://example.com/a.box?token=1#top', true],
  ['https://example.com/a.qcow2?from=a.box', false],
  ['https://example.box', false],
  ['a.box.qcow2', false],
  ['sandbox', false],
])('%s is a box file: %s', (text, expected) => {
  expect(isBoxFile(text)).toBe(expected);
});
