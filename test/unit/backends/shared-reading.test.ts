import { expect, test } from 'vitest';
import { shareReading } from '../../../src/backends/qemu/process/shared-reading.ts';

test('callers share a reading only if it starts after they have asked', async () => {
  let readings = 0;
  const read = shareReading(() => (readings += 1));
  const [host, other] = [{}, {}];
  expect(await Promise.all([read(host), read(host), read(other)])).toEqual([1, 1, 2]);
  expect(await read(host)).toBe(3);
});
