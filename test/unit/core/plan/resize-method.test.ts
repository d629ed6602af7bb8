import { describe, expect, test } from 'vitest';
import { hotplugLimits, chooseResizeMode } from '../../../../src/core/plan/resize-mode.ts';
import { buildResource, recordOf, buildNode } from './model-lab.ts';

const gib = 2 ** 30;
const mib = 2 ** 20;
const tcg = { bootMemoryBytes: 2 * gib, maxCpus: null, hotplugMemoryBytes: null };
const base = { cpus: 2, memoryBytes: 2 * gib };

describe('choosing between a live resize and a restart', () => {
  test.each([
    ['nothing', {}, tcg, 'live'],
    ['CPUs up', { cpus: 4 }, tcg, 'live'],
    ['more CPUs within the headroom', { cpus: 4 }, { ...tcg, maxCpus: 4 }, 'live'],
    ['more CPUs beyond the headroom', { cpus: 5 }, { ...tcg, maxCpus: 4 }, 'restart'],
    ['CPUs down', { cpus: 1 }, tcg, 'restart'],
    ['more memory within the headroom', { memoryBytes: 3 * gib }, { ...tcg, hotplugMemoryBytes: gib }, 'live'],
    ['more memory beyond the headroom', { memoryBytes: 3 * gib }, { ...tcg, hotplugMemoryBytes: 0 }, 'restart'],
    ['memory up', { memoryBytes: 3 * gib }, tcg, 'live'],
    ['memory below the boot size', { memoryBytes: gib }, tcg, 'restart'],
    ['memory reduced to the boot size', { memoryBytes: 2 * gib }, { ...tcg, bootMemoryBytes: 2 * gib }, 'live'],
    [
      'memory up where there is no virtio-mem',
      { memoryBytes: 3 * gib },
      { ...tcg, bootMemoryBytes: 510 * mib },
      'restart',
    ],
    [
      'memory up at the smallest guest that has it',
      { memoryBytes: 3 * gib },
      { ...tcg, bootMemoryBytes: 512 * mib },
      'live',
    ],
    ['one live and one not', { cpus: 1, memoryBytes: 3 * gib }, tcg, 'restart'],
  ])('%s', (...[, change, facts, mode]) => {
    expect(chooseResizeMode(base, { ...base, ...change }, facts)).toBe(mode);
  });

  test('uses the outputs of the last start and falls back to the spec', () => {
    const spec = { ...buildNode('node-1', 11).spec, control: false };
    expect(hotplugLimits(recordOf(spec))).toEqual({ ...tcg, bootMemoryBytes: 4 * gib });
    const outputs = { bootMemoryBytes: gib, maxCpus: 8, hotplugMemoryBytes: 7 };
    expect(hotplugLimits(recordOf(spec, { vm: buildResource('vm', 'complete', { outputs }) }))).toEqual({
      bootMemoryBytes: gib,
      maxCpus: 8,
      hotplugMemoryBytes: 7,
    });
  });
});
