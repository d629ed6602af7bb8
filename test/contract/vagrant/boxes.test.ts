// The image of a machine, and machines without one.
import { expect, test } from 'vitest';
import { imageForBoxUrl, is32BitBox } from '../../../src/core/image/boxes.ts';
import { describeFailure } from '../../../src/core/errors/catalog.ts';
import { convert, evaluate, vagrantfile } from './convert.ts';

const fedoraFile = 'Fedora-Cloud-Base-Vagrant-libvirt-43-1.6.x86_64.box';

test.each([
  ['"centos/7"', 'el8', ['vm.box centos/7:3']],
  ['"generic-x32/debian12"', 'd12', ['vm.box generic-x32/debian12:3']],
  ['"generic/debian12"; config.vm.box_architecture = "i386"', 'd12', ['vm.box generic/debian12:3']],
  [`"f43"; config.vm.box_url = "https://example.org/${fedoraFile}"`, 'fedora@43', []],
])('the box %s becomes %s', async (box, image, differences) => {
  expect(await convert(`config.vm.box = ${box}`)).toMatchObject({ vars: { vm_image: image }, differences });
});

const unknownBoxes = [
  ['generic/freebsd14', false],
  ['acme/windows-10', false],
  ['acme/router', true],
];

test.each(unknownBoxes)('a machine with the box %s is skipped', async (box, advisesImage) => {
  const { machines, hosts, findings, differences, notes } = await convert(
    `config.vm.define "a"; config.vm.define("b") { |m| m.vm.box = "${box}" }`,
  );
  expect(machines.map(({ skipped }) => skipped)).toEqual([false, true]);
  expect([hosts.b.vm_skip, differences]).toEqual([true, [`vm.box ${box}:3`]]);
  expect(findings[0].message.includes('image')).toBe(advisesImage);
  expect(notes).not.toContain('autostart:3');
});

test.each(unknownBoxes)('a lab with only the box %s is refused', async (box, advisesImage) => {
  const { result } = await evaluate({ Vagrantfile: vagrantfile('', box) });
  expect(result.failures).toMatchObject([{ reason: 'box_unknown', box, line: 2 }]);
  const { message, next } = describeFailure(result.failures[0]);
  expect([message.includes('--image'), next.length > 0]).toEqual([advisesImage, advisesImage]);
});

test('if no machine starts by itself, the first with an image does', async () => {
  const { machines, differences } = await convert(`config.vm.provision "shell", inline: "date"
    config.vm.define("a", autostart: false) { |m| m.vm.box = "generic/openbsd7" }
    config.vm.define "b", autostart: false`);
  expect([machines.map(({ skipped }) => skipped), differences]).toEqual([[true, false], ['autostart:5']]);
});

test.each([
  ['Fedora-Cloud-Base-Vagrant-libvirt.x86_64-42-1.1.vagrant.libvirt.box', 'fedora@42'],
  ['jammy-server-cloudimg-amd64-vagrant.box?from=a/b', 'u22'],
  ['Rocky-9-Vagrant-Libvirt.latest.x86_64.box', 'el9'],
  ['CentOS-7-x86_64-Vagrant-2004_01.VirtualBox.box', 'el8'],
  ['pub/boxes/ubuntu-24.04-20250101.box', 'u24'],
  ['debian/boxes/bookworm64/versions/12.1/providers/virtualbox.box', 'd12'],
  ['ubuntu-22.04-kubernetes-1.30.box', undefined],
  ['package.box', undefined],
  ['', undefined],
])('the URL path %j gives %s', (path, image) => {
  expect(imageForBoxUrl(`https://example.org/${path}`)?.image).toBe(image);
});

test('32 in a name is not always the word size', () => {
  const narrow = ['ubuntu/trusty32', 'bento/debian-12-i386', 'debian-12-32bit', 'precise32.box'];
  const wide = ['generic/fedora32', 'fedora/32-cloud-base', 'team32/debian12', 'generic-x64/debian12', fedoraFile];
  expect([...narrow, ...wide].filter(is32BitBox)).toEqual(narrow);
});
