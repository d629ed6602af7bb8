import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { defaultParallel, runInParallel } from '../../../../src/engine/runtime/parallel.ts';

test.each([
  [1, true, 4],
  [2, false, 4],
  [8, true, 8],
  [8, false, 16],
  [64, true, 64],
])('%i CPUs with emulation %s run %i nodes at a time', (cpus, isEmulated, expected) => {
  expect(defaultParallel(cpus, { isEmulated, boots: false })).toBe(expected);
});

test.each([
  [1, true, 1],
  [2, true, 2],
  [8, true, 8],
  [1, false, 4],
  [8, false, 16],
])('%i CPUs with emulation %s boot %i nodes at a time', (cpus, isEmulated, expected) => {
  expect(defaultParallel(cpus, { isEmulated, boots: true })).toBe(expected);
});

test('actions start together after all slow work, which stays within the limit', async () => {
  const log = [];
  let busy = 0;
  const work = async (name) => {
    busy += 1;
    expect(busy).toBeLessThanOrEqual(2);
    await nextTurn();
    busy -= 1;
    log.push(name);
  };
  await runInParallel([1, 2, 3, 4, 5], 2, async (_item, together) => {
    await work('before');
    await together(async () => {
      log.push('act');
      await nextTurn();
    });
    await work('after');
  });
  expect(log).toEqual(['before', 'act', 'after'].flatMap((name) => Array(5).fill(name)));
});

test('an item that ends or throws does not hold the others back', async () => {
  const acted = [];
  const run = runInParallel(['acts', 'ends', 'throws'], 1, async (item, together) => {
    if (item === 'throws') throw new Error('bug');
    if (item === 'acts') await together(async () => acted.push(item));
  });
  await expect(run).rejects.toThrow('bug');
  await nextTurn();
  expect(acted).toEqual(['acts']);
});
