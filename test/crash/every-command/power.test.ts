import { test } from 'vitest';
import { cycles } from '../command-chain.ts';
import { cycleTimeoutMs } from '../open-cycle.ts';
import { killCycle } from './kill-cycle.ts';

test('a rerun finishes a killed stop, start, restart or reload', () => killCycle(cycles.power), cycleTimeoutMs);
