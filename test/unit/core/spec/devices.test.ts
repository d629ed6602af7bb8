import fc from 'fast-check';
import { expect, test } from 'vitest';
import { diskSerial, macAddress, rootSerial, seedSerial } from '../../../../src/core/spec/devices.ts';
import { sha256 } from '../../../contract/backends/qemu/sample-vm.ts';

const labId = '11111111-2222-4333-8444-555555555555';

test('a MAC address is deterministic, locally administered and unicast', () => {
  const place = { labId, address: '10.10.10.11', nic: 'private' };
  const mac = macAddress(place, sha256);
  expect(mac).toBe(macAddress(place, sha256));
  expect(mac).toMatch(/^52:54(:[0-9a-f]{2}){3}:0b$/);
});

test('no two NICs in a lab share a MAC address', () => {
  fc.assert(
    fc.property(fc.uuid(), (id) => {
      const octets = Array.from({ length: 254 }, (_, index) => index + 1);
      const macs = octets.flatMap((octet) =>
        ['management', 'private'].map((nic) => macAddress({ labId: id, address: `10.10.10.${octet}`, nic }, sha256)),
      );
      expect(new Set(macs).size).toBe(macs.length);
    }),
    { numRuns: 20 },
  );
});

test('different labs have different MAC addresses', () => {
  const other = '99999999-2222-4333-8444-555555555555';
  const at = { address: '10.10.10.11', nic: 'private' };
  expect(macAddress({ ...at, labId }, sha256)).not.toBe(macAddress({ ...at, labId: other }, sha256));
});

test.each([
  ['data', 'data'],
  ['a-path-of-twenty-cha', 'a-path-of-twenty-cha'],
])('a serial that fits is the id itself: %s', (id, serial) => {
  expect(diskSerial(id, sha256)).toBe(serial);
});

test('long ids with a common prefix get distinct 20-byte serials', () => {
  const one = diskSerial('var-lib-postgresql-data-1', sha256);
  const two = diskSerial('var-lib-postgresql-data-2', sha256);
  expect(one).toMatch(/^var-lib-p_[0-9a-f]{10}$/);
  expect(one).not.toBe(two);
});

test('no disk id can take the serial of the root, the seed or a long id', () => {
  const id = /^[a-z][a-z0-9-]{0,31}$/;
  for (const serial of [rootSerial, seedSerial, diskSerial('var-lib-postgresql-data-1', sha256)]) {
    expect(serial.length).toBeLessThanOrEqual(20);
    expect(id.test(serial)).toBe(false);
  }
});
