import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { hashSpec } from '../../../../src/core/spec/spec.ts';

const sha256 = (text) => createHash('sha256').update(text).digest('hex');

const envelope = { subnet: '10.10.10.0/24', user: 'dba', arch: 'native', image: 'u24:stable' };

const plain = {
  name: 'meta',
  address: '10.10.10.10',
  cpus: 2,
  memoryBytes: 4_294_967_296,
  rootDiskBytes: 68_719_476_736,
  disks: [{ id: 'data', path: '/data', sizeBytes: 137_438_953_472, fs: 'auto', persistent: false }],
  shares: [],
  aliases: [],
  image: 'u24:stable',
  userDataSha256: null,
  control: true,
};

const rich = {
  ...plain,
  name: 'node-1',
  address: '10.10.10.11',
  shares: [{ host: '/home/me/src', guest: '/src', readonly: true }],
  aliases: ['db', 'db.lab'],
  image: 'local-mini',
  userDataSha256: 'a'.repeat(64),
  control: false,
};

// Existing labs store these hashes. Changing them requires a new format number.
const golden = [
  { node: plain, hash: 'a0c35dc8c3075406f1c0ce440161df7b4fc4187d77592ba639cb7314971c87c3' },
  { node: rich, hash: '60426a69284b85c1d1db71ab345269d53d0e214a92bc0814042db525bbb73fb7' },
];

test.each(golden)('the hash of $node.name is stable', ({ node, hash }) => {
  expect(hashSpec({ envelope, node }, sha256)).toBe(hash);
});
