// The formats of node.json, of an archive's description and of template.json. A migration never rewrites these files.
import { editAt, type Fields, type StoredFormat } from './migrate.ts';

/** 2 to 5 add keys. 6 is the node of state format 11. 7 adds private checkouts. */
export const nodeFileFormat = {
  key: 'format',
  current: 7,
  steps: { 6: (file) => withoutCacheMode(file, ['origin', 'memory', 'saved']) },
} as const satisfies StoredFormat;

/** 2 has other digests for `copy` steps, and `legacyDigest` still matches those of 1. 3 to 8 add keys. */
export const archiveFormat = { key: 'version', current: 8, steps: {} } as const satisfies StoredFormat;

/** 2 to 8 add keys. 9 has the saved memory of state format 11. An old template is only listed, and never used. */
export const templateFormat = {
  key: 'schema',
  current: 9,
  steps: { 9: (record) => withoutCacheMode(record, ['frozen', 'nodes', '*', 'memory', 'saved']) },
} as const satisfies StoredFormat;

/** Drops `uncached` from the saved memory at this path. Memory loads with either cache mode. */
export function withoutCacheMode(value: unknown, memory: readonly string[]): unknown {
  return editAt(value, [...memory, 'shares'], ({ uncached: _, ...shares }) => shares);
}

/** operation.json has no format number, so its reader always applies this step of state format 12. */
export function withoutWorkingDirectory({ workingDirectory: _, ...operation }: Fields): Fields {
  return operation;
}
