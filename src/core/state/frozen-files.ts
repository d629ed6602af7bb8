// The names of frozen files: the immutable parts of a node that its copies share.
import { matching } from '../base/schema.ts';

const extensions = {
  /** The contents of one disk. The layer of a root disk is backed by its base image, named without a directory. */
  layer: 'qcow2',
  memory: 'memory',
  firmwareVars: 'vars',
  /** The contents of the node's `vm_user_data` file. */
  userData: 'user-data',
  /** The private login key that a saved memory accepts. */
  loginKey: 'key',
} as const;

export type FrozenKind = keyof typeof extensions;

/** `id` is at least 32 hex digits. Files with the same name have the same contents. */
export function frozenFileName(kind: FrozenKind, id: string): string {
  return `frozen-${id.slice(0, 32)}.${extensions[kind]}`;
}

function namePattern(kinds: readonly string[]): RegExp {
  return new RegExp(`^frozen-[0-9a-f]{32}\\.(?:${kinds.join('|')})$`, 'u');
}

const anyName = namePattern(Object.values(extensions));

export function isFrozenFileName(name: string): boolean {
  return anyName.test(name);
}

export function frozenFileSchema(kind: FrozenKind) {
  return matching(namePattern([extensions[kind]]), 'the name of a frozen file');
}
