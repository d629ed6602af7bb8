// Helpers and shared zod schemas for validating stored data.
import * as z from 'zod';
import { toDotPath } from 'zod/v4/core';
import type { Instant, NodeName, SpecHash, Uuid } from './primitives.ts';

/** The deeply read-only type of a schema. zod's own `readonly()` would also freeze every value at run time. */
export type Infer<Schema extends z.ZodType> = Immutable<z.output<Schema>>;

type Immutable<T> = T extends string ? T : T extends object ? { readonly [K in keyof T]: Immutable<T[K]> } : T;

type Validated<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: string };

/**
 * Returns the value itself if it is valid, or its first problem as `path: problem`, with `root` as the start of the path.
 * Defaults and transforms are not applied: stored values are hashed, so they must stay exactly as they were written.
 */
export function validate<S extends z.ZodType>(schema: S, value: unknown, root: string): Validated<Infer<S>> {
  const issue = firstIssue(schema, value);
  if (issue === undefined) return { ok: true, value: value as Infer<S> };
  const at = (path: readonly PropertyKey[], problem: string) =>
    ({ ok: false, error: `${toDotPath([root, ...path])}: ${problem}` }) as const;
  const key = issue.path.at(-1);
  const isMissing = key !== undefined && issue.input === undefined;
  return isMissing ? at(issue.path.slice(0, -1), `has no ${String(key)}`) : at(issue.path, issue.message);
}

function firstIssue(schema: z.ZodType, value: unknown): z.core.$ZodIssue | undefined {
  // Compiling a parser takes longer than it saves in a short-lived process.
  return schema.safeParse(value, { jitless: true, reportInput: true, error: describeIssue }).error?.issues[0];
}

const typeNames: Record<string, string> = {
  string: 'text',
  boolean: 'true or false',
  array: 'a list',
  number: 'a number',
};

function describeIssue(issue: z.core.$ZodRawIssue): string {
  if (issue.code === 'invalid_type') return `is not ${typeNames[issue.expected] ?? 'an object'}`;
  if (issue.code === 'invalid_value') return `is not one of ${issue.values.join(', ')}`;
  if (issue.code === 'unrecognized_keys') return `has the unknown field ${JSON.stringify(issue.keys[0])}`;
  return 'is not known';
}

/** Validates each object once. State is immutable, so a commit only has to check the records that it replaces. */
export function memoized<T extends object>(schema: z.ZodType<T>): z.ZodType<T> {
  const valid = new WeakSet<T>();
  return z.custom<T>().check(({ value, issues }) => {
    if (valid.has(value)) return;
    const issue = firstIssue(schema, value);
    if (issue === undefined) valid.add(value);
    else issues.push({ code: 'custom', input: issue.input, path: issue.path, message: issue.message });
  });
}

/** A record whose keys match a pattern. The keys are checked first, because `z.record` skips `__proto__`. */
export function recordOf<T>(keyPattern: RegExp, values: z.ZodType<T>): z.ZodType<Record<string, T>> {
  return z
    .unknown()
    .check(({ value, issues }) => {
      if (!isRecord(value)) return;
      const keys = Object.keys(value).filter((key) => !keyPattern.test(key));
      if (keys.length > 0) issues.push({ code: 'unrecognized_keys', input: value, keys });
    })
    .pipe(z.record(text, values));
}

/** A string, optionally of a branded type, that matches a pattern. */
export function matching<T extends string = string>(pattern: RegExp, description: string): z.ZodType<T> {
  return z.custom<T>((value) => typeof value === 'string' && pattern.test(value), `is not ${description}`);
}

export function isRecord(value: unknown): value is { readonly [key: string]: unknown } {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function mapValues<From, To>(
  table: { readonly [key: string]: From },
  change: (value: From) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(table).map(([key, value]) => [key, change(value)]));
}

/** Returns undefined for malformed JSON. */
export function parseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}

export const nodeNamePattern = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
export const uuidPattern = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;

// Shared instances: every schema that is constructed adds to the start-up time. For the same reason, schemas that
// most commands never use are wrapped in `z.lazy`.
export const text = z.string();
export const flag = z.boolean();
export const nonNegativeInt = z.int('is not a whole number from 0').min(0);
export const positiveInt = z.int('is not a whole number from 1').min(1);
export const nodeName = matching<NodeName>(nodeNamePattern, 'a node name');
export const uuid = matching<Uuid>(uuidPattern, 'a UUID in lower case');
export const specHash = matching<SpecHash>(/^[0-9a-f]{64}$/, 'a SHA-256 in lower case');
export const instant = matching<Instant>(/^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}\.\d{3}Z$/, 'a UTC time');
