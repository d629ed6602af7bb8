// Reads the file in which the switch counts the refused destinations of one node.
import { readFileSync } from 'node:fs';
import { attempt } from '../../core/base/primitives.ts';
import type { RefusedDestination } from '../../core/network/refusals.ts';

/** A log that is missing or damaged is empty. */
export function readRefusalLog(path: string): readonly RefusedDestination[] {
  const entries = attempt((): unknown => JSON.parse(readFileSync(path, 'utf8')));
  return Array.isArray(entries) ? entries.filter(isEntry) : [];
}

function isEntry(value: unknown): value is RefusedDestination {
  const { destination, protocol, count, lastAt } = (value ?? {}) as Record<string, unknown>;
  return Number.isInteger(count) && [destination, protocol, lastAt].every((each) => typeof each === 'string');
}
