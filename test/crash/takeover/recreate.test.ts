import { test } from 'vitest';
import { cycles } from '../command-chain.ts';
import { cycleTimeoutMs } from '../open-cycle.ts';
import { takeOverCycle } from './take-over-cycle.ts';

test(
  'a resumed recreate does not change the work of the new lock owner',
  () => takeOverCycle(cycles.recreate, ['recreate']),
  cycleTimeoutMs,
);
