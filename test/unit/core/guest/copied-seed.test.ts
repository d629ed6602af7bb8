import { expect, test } from 'vitest';
import { cloudInitFiles, seedLabel, userDataOfSeed } from '../../../../src/core/guest/cloud-init.ts';
import { buildFat12Volume } from '../../../../src/core/guest/fat12.ts';

const seed = {
  uuid: '0b9c1c7e-1111-4222-8333-444455556666',
  hostname: 'node-1',
  login: { user: 'dba', uid: 88, publicKey: 'ssh-ed25519 AAAALOGIN' },
  hostKey: { privateKey: 'private\n', publicKey: 'ssh-ed25519 AAAAHOST' },
  managementMac: '52:54:00:00:00:01',
  privateNetwork: { mac: '52:54:00:00:00:02', address: '10.10.10.11' },
};
const volume = (userData) => buildFat12Volume(seedLabel, cloudInitFiles({ ...seed, userData }));

test.each([
  ['a script with non-ASCII text and CRLF', '#!/bin/sh\r\necho "größer"\r\n'],
  ['a file that spans clusters', `#cloud-config\n${'# padding\n'.repeat(5000)}packages: [htop]`],
  [
    'a MIME message with the same boundary',
    'Content-Type: multipart/mixed; boundary="paddock-1"\nMIME-Version: 1.0\n\n--paddock-1\n\n#!/bin/sh\n--paddock-1--\n',
  ],
])('the user data is recovered from a seed: %s', (_name, text) => {
  expect(Buffer.from(userDataOfSeed(volume(Buffer.from(text)))).toString()).toBe(text);
});

test('a seed without user data has none', () => {
  expect(userDataOfSeed(volume(null))).toBeNull();
});
