import { test } from 'vitest';
import { needs } from '../setup/needs.ts';

/** Returns true and reports the skip when not running as root. `only` describes the action that needs root. */
export function lacksRoot(only: string): boolean {
  if (process.getuid?.() === 0) return false;
  test(`only root can ${only}`, needs('root', false), () => undefined);
  return true;
}
