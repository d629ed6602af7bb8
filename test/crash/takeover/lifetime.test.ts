import { test } from 'vitest';
import { cycles } from '../command-chain.ts';
import { cycleTimeoutMs } from '../open-cycle.ts';
import { takeOverCycle } from './take-over-cycle.ts';

// Purge leaves no lock owner.
test(
  'a resumed up, resize or destroy does not change the work of the new lock owner',
  () => takeOverCycle(cycles.lifetime, ['up', 'resize', 'destroy']),
  cycleTimeoutMs,
);
