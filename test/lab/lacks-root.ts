import { test } from 'vitest';

/** Returns true and reports the skip when not running as root. `only` describes the action that needs root. */
export function lacksRoot(only: string): boolean {
  if (process.getuid?.() === 0) return false;
  test.skip(`only root can ${only}`, () => undefined);
  return true;
}
