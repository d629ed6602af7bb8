import { expect, it } from 'vitest';
import { downloadLine } from '../../../src/ui/images.ts';

const MiB = 2 ** 20;
const progress = {
  image: 'u24',
  receivedBytes: 150 * MiB,
  totalBytes: 600 * MiB,
  bytesPerSecond: 10 * MiB,
  ended: false,
};

it.each([
  [{}, 'u24: ██░░░░░░ 25% of 600MiB, 10MiB/s, 45 s left'],
  [{ bytesPerSecond: MiB / 2 }, 'u24: ██░░░░░░ 25% of 600MiB, 512KiB/s, 15 min left'],
  [{ bytesPerSecond: 0 }, 'u24: ██░░░░░░ 25% of 600MiB'],
  [{ totalBytes: null }, 'u24: 150MiB, 10MiB/s'],
  [{ ended: true }, 'u24: received 150MiB, 10MiB/s'],
])('draws %j', (change, line) => {
  expect(downloadLine({ ...progress, ...change }, 8)).toBe(line);
});
