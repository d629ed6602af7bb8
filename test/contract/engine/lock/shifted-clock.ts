import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';

/** A separate wall clock for a command and its children. */
export interface ShiftedClock {
  /** Environment variables that make a command use this clock. */
  readonly env: NodeJS.ProcessEnv;
  /** Sets the offset from the host clock in seconds. */
  readonly move: (seconds: number) => void;
}

/** Whether libfaketime, which shifts the clock of a single process, is installed. */
export const canShiftClocks = spawnSync('faketime', ['--version']).error === undefined;

/**
 * Creates a clock whose offset is reread from a file on every call, so it can change while a command runs. Monotonic
 * time is unaffected, as it is when the host clock is set.
 */
export function createShiftedClock(file: string, seconds: number): ShiftedClock {
  const move = (by: number): void => {
    writeFileSync(file, `${by < 0 ? '-' : '+'}${Math.abs(by)}\n`);
  };
  move(seconds);
  const env = {
    // The dynamic loader substitutes the system library directory.
    LD_PRELOAD: '/usr/$LIB/faketime/libfaketime.so.1',
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_NO_CACHE: '1',
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  };
  return { env, move };
}
