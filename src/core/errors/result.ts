// Expected failures are values: a reason code with typed fields, returned in a Result. Only bugs throw.
import type { failureTexts } from './reasons.ts';

/** A value, or a list of failures so that the user sees all problems at once. */
export type Result<T> = Ok<T> | Failed;

interface Ok<T> {
  readonly ok: true;
  readonly value: T;
}

export interface Failed {
  readonly ok: false;
  readonly failures: readonly Failure[];
}

export function ok<T>(value: T): Ok<T> {
  return { ok: true, value };
}

export function fail(...failures: readonly Failure[]): Failed {
  return { ok: false, failures };
}

/** Returns all values in order, or the failures of all failed results. */
export function all<T>(results: readonly Result<T>[]): Result<readonly T[]> {
  const values: T[] = [];
  const failures: Failure[] = [];
  for (const result of results) {
    if (result.ok) values.push(result.value);
    else failures.push(...result.failures);
  }
  return failures.length === 0 ? ok(values) : fail(...failures);
}

export type Reason = keyof typeof failureTexts;

/** Maps each reason code to the fields that its definition declares. */
export type FailureFields = { [R in Reason]: Readonly<Parameters<(typeof failureTexts)[R]['message']>[0]> };

export type FailureOf<R extends Reason> = { readonly reason: R } & FailureFields[R];

/** Overrides the reason's default `left` when the failure occurred earlier or later in a command than usual. */
interface LeftOverride {
  readonly left?: 'nothing' | 'known' | 'unknown';
}

interface Convertible {
  /** A Vagrantfile or an inventory. Its conversion replaces the commands that the reason suggests. */
  readonly convertFrom?: string | undefined;
}

export type Failure = { readonly [R in Reason]: FailureOf<R> & LeftOverride & Convertible }[Reason];

/** Creates a failure. The compiler checks the fields against the reason. */
export function failure<R extends Reason>(reason: R, fields: FailureFields[R]): FailureOf<R> {
  return { reason, ...fields };
}

export function usageError(problem: string): Failed {
  return fail(failure('usage_error', { problem }));
}

export function affectedNodes(each: Failure): readonly string[] {
  if ('nodes' in each) return each.nodes;
  return 'node' in each ? [each.node] : [];
}
