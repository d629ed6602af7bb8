// Brings stored JSON of any release to the format that this release writes. Each kind of data has a module here.
// A migration runs before validation, so it passes malformed values through for the schema to reject.
import { isRecord, mapValues } from '../base/schema.ts';

/** A stored object that has not been validated yet. */
export interface Fields {
  readonly [key: string]: unknown;
}

export interface StoredFormat {
  /** The key that holds the format number. */
  readonly key: string;
  /** The only format that is written. docs/dev/extending.md says when it must increase. */
  readonly current: number;
  /** In ascending order, by the first format that no longer needs the step. A format that only adds keys has none. */
  readonly steps: { readonly [format: number]: (fields: Fields) => unknown };
}

/** Data in the current format, in a newer format or without a valid number is returned unchanged. */
export function migrate({ key, current, steps }: StoredFormat, value: unknown): unknown {
  if (!isRecord(value)) return value;
  const stored = value[key];
  if (typeof stored !== 'number' || !Number.isInteger(stored) || stored < 1 || stored >= current) return value;
  let migrated: unknown = { ...value, [key]: current };
  for (const [format, step] of Object.entries(steps)) {
    if (stored < Number(format)) migrated = editAt(migrated, [], step);
  }
  return migrated;
}

export function isNewer({ key, current }: StoredFormat, fields: Fields): boolean {
  const stored = fields[key];
  return typeof stored === 'number' && stored > current;
}

/** Edits each object at a path, in which `*` stands for every item or key. Anything else stays as it is. */
export function editAt(value: unknown, [key, ...rest]: readonly string[], edit: (fields: Fields) => unknown): unknown {
  if (key === undefined) return isRecord(value) ? edit(value) : value;
  const descend = (child: unknown): unknown => editAt(child, rest, edit);
  if (key === '*' && Array.isArray(value)) return value.map(descend);
  if (!isRecord(value)) return value;
  if (key === '*') return mapValues(value, descend);
  return key in value ? { ...value, [key]: descend(value[key]) } : value;
}
