import { test } from 'vitest';
import { cycles } from '../command-chain.ts';
import { cycleTimeoutMs } from '../open-cycle.ts';
import { takeOverCycle } from './take-over-cycle.ts';

const names = ['stop', 'start'];
const commands = cycles.power.commands.filter(({ words }) => names.includes(words[0]));

test(
  'a resumed stop or start does not change the work of the new lock owner',
  () => takeOverCycle({ ...cycles.power, commands }, names),
  cycleTimeoutMs,
);
