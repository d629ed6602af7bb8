// The named parts of a step: its options, variables and files. They explain why two digests of the step differ.
import * as z from 'zod';
import type { Sha256 } from '../base/primitives.ts';
import { text } from '../base/schema.ts';
import { canonicalJson } from '../spec/spec.ts';

export interface Part {
  /** As the user knows it. That of an entry is its name in the directory. */
  readonly name: string;
  readonly digest: string;
  /** The contents of a directory. Absent for a file, and where a tree is too large to list. */
  readonly entries?: readonly Part[];
}

export const partSchema: z.ZodType<Part> = z.strictObject({
  name: text,
  digest: text,
  entries: z.lazy(() => z.array(partSchema)).exactOptional(),
});

export const partDigestLength = 16;

/** One part for each value. The digests are fast, so no value may be a secret. */
export function partsOf(values: Iterable<readonly [string, unknown]>, sha256: Sha256): readonly Part[] {
  return [...values].map(([name, value]) => ({
    name,
    digest: sha256(canonicalJson(value ?? null)).slice(0, partDigestLength),
  }));
}

/** Turns the variables of each node into the values of each variable, by node. */
export function byVariable<T>(
  nodes: Iterable<readonly [string, { readonly [variable: string]: T }]>,
): readonly (readonly [string, { readonly [node: string]: T }])[] {
  const variables = new Map<string, Record<string, T>>();
  for (const [node, values] of nodes)
    for (const [name, value] of Object.entries(values)) variables.set(name, { ...variables.get(name), [node]: value });
  return [...variables];
}

/** Names the innermost parts that differ, such as `args` or `conf/new.ini added`. */
export function changedParts(before: readonly Part[], after: readonly Part[], prefix = ''): readonly string[] {
  const remaining = new Map(before.map((part) => [part.name, part]));
  const changes: string[] = [];
  for (const { name, digest, entries } of new Map(after.map((part) => [part.name, part])).values()) {
    const [old, path] = [remaining.get(name), `${prefix}${name}`];
    remaining.delete(name);
    if (old === undefined) changes.push(`${path} added`);
    else if (old.digest !== digest) {
      const inner = old.entries && entries ? changedParts(old.entries, entries, path.replace(/\/?$/u, '/')) : [];
      changes.push(...(inner.length > 0 ? inner : [path]));
    }
  }
  return [...changes, ...[...remaining.keys()].map((name) => `${prefix}${name} removed`)];
}
