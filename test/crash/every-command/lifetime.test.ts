import { test } from 'vitest';
import { cycles } from '../command-chain.ts';
import { cycleTimeoutMs } from '../open-cycle.ts';
import { killCycle } from './kill-cycle.ts';

test('a rerun finishes a killed up, resize, destroy or purge', () => killCycle(cycles.lifetime), cycleTimeoutMs);
