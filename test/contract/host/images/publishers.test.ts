import { basename, dirname } from 'node:path';
import { expect, it } from 'vitest';
import { imageFamilies } from '../../../../src/core/image/publishers.ts';
import { hex, openFixture } from './fixture.ts';

it.each(imageFamilies.map(({ name }) => name))(
  'pulls %s for both architectures from a minimal mirror',
  async (family) => {
    const f = await openFixture();
    for (const [arch, bytes] of Object.entries({ amd64: f.bytes, arm64: f.qcow2('9M') })) {
      const path = await f.mirror.publish(family, bytes, arch);
      expect(await f.expectPulled(bytes, `${family}:stable`, arch)).toMatchObject({
        alias: family,
        source: { url: `https:/${path}` },
      });
    }
    expect(f.mirror.requests).toHaveLength(4);
  },
);

const ubuntu = '/cloud-images.ubuntu.com/releases';
const noble = 'noble/release-20260705.1/ubuntu-24.04-server-cloudimg-amd64.img';
const trixie = '/cloud.debian.org/images/cloud/trixie/';
const debian = `${trixie}20260712-2537/debian-13-generic-amd64-20260712-2537.qcow2`;
const rocky = 'Rocky-9-GenericCloud-Base-9.6-20250531.0.x86_64.qcow2';
const rockyLatest = 'Rocky-8-GenericCloud.latest.x86_64.qcow2';
const fedoraDirectory = '/archives.fedoraproject.org/pub/archive/fedora/linux/releases/41/Cloud/x86_64/images/';
const fedora = 'Fedora-Cloud-Base-Generic-41-1.4.x86_64.qcow2';
const stream = '/cloud.centos.org/centos/10-stream/x86_64/images/';
const streamFile = (build) => `CentOS-Stream-GenericCloud-10-${build}.x86_64.qcow2`;
const listing = (...names) => names.map((name) => `<a href="${name}">${name}</a>`).join('\n');

it.each([
  ['u24@20260705.1', `${ubuntu}/${noble}`, 'SHA256SUMS', {}],
  [
    'noble@20260705.1',
    `/s3.us-east-1.amazonaws.com/cloud-images-archive.ubuntu.com/releases/${noble}`,
    'SHA256SUMS',
    {},
  ],
  [
    'u24:stable~202607',
    `${ubuntu}/${noble}`,
    'SHA256SUMS',
    { [`${ubuntu}/noble/`]: listing('release-20260705.1/', 'release-20260705/', 'release-20260801/') },
  ],
  [
    'u24@2026',
    `${ubuntu}/${noble}`,
    'SHA256SUMS',
    {
      [`${ubuntu}/streams/v1/com.ubuntu.cloud:released:download.json`]: JSON.stringify({
        path: `server/releases/${noble}`,
      }),
    },
  ],
  ['d13@20260712-2537', debian, 'SHA512SUMS', {}],
  ['d13@20260712', debian, 'SHA512SUMS', { [trixie]: listing('20260712-2537/', '20260712-999/', '20260801-2600/') }],
  ['el9:stable~9.6', `/dl.rockylinux.org/pub/rocky/9/images/x86_64/${rocky}`, 'CHECKSUM', {}],
  ['rocky:9.6', `/dl.rockylinux.org/vault/rocky/9.6/images/x86_64/${rocky}`, 'CHECKSUM', {}],
  ['el9@9.6-20250531.0', `/dl.rockylinux.org/vault/rocky/9.6/images/x86_64/${rocky}`, `${rocky}.CHECKSUM`, {}],
  ['el8', `/dl.rockylinux.org/pub/rocky/8/images/x86_64/${rockyLatest}`, `${rockyLatest}.CHECKSUM`, {}],
  [
    'alma10@10.2-20260526',
    '/vault.almalinux.org/10.2/cloud/x86_64/images/AlmaLinux-10-GenericCloud-10.2-20260526.0.x86_64.qcow2',
    'CHECKSUM',
    {},
  ],
  ['cs10', stream + streamFile('latest'), `${streamFile('latest')}.SHA256SUM`, {}],
  ['cs10@20260818.0', stream + streamFile('20260818.0'), 'CHECKSUM', {}],
  [
    'cs10@202608',
    stream + streamFile('20260818.0'),
    `${streamFile('20260818.0')}.SHA256SUM`,
    { [stream]: listing(...['20260811.0', '20260818.0', '20260901.0'].map(streamFile)) },
  ],
  ['fedora41', fedoraDirectory + fedora, 'Fedora-Cloud-41-1.4-x86_64-CHECKSUM', { [fedoraDirectory]: listing(fedora) }],
])('finds %s', async (selector, path, list, pages) => {
  const f = await openFixture();
  await f.mirror.publish('el9', f.bytes);
  const bytes = f.qcow2('9M');
  const line = `${hex(bytes, list === 'SHA512SUMS' ? 'sha512' : 'sha256')}  ${basename(path)}\n`;
  f.mirror.files.set(path, bytes).set(`${dirname(path)}/${list}`, line);
  for (const [url, page] of Object.entries(pages)) f.mirror.files.set(url, page);
  await f.expectPulled(bytes, selector);
});

it('does not substitute the latest build for a missing version', async () => {
  const f = await openFixture();
  await f.mirror.publish('el9', f.bytes);
  expect((await f.pull('el9@9.1')).failures).toMatchObject([{ reason: 'image_not_published', alias: 'el9@9.1' }]);
});
