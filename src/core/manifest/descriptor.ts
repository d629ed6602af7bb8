// Building blocks for the table in variables.ts. A descriptor defines how a variable is read, documented and applied.
import type * as z from 'zod';
import type { NodeSizes, NodeSpec } from '../spec/spec.ts';
import { bytesPerUnit, formatSize } from '../spec/units.ts';
import { readChoice, type ReadContext, readSize, readBoolean, readInteger, type SizeRule } from './value-readers.ts';
import type { ValueSchemas } from './value-schemas.ts';
import { isNull, type YamlNode } from './yaml-tree.ts';

/** Describes a manifest variable. The compiler checks the default and the field against the reader's result. */
export function variable<T, const O extends Options<T> & Binding<T>>(type: ValueType<T>, options: O): ValueType<T> & O {
  return { ...type, ...options };
}

export type Descriptor = ValueType<unknown> & Options<unknown> & { readonly omitDefault?: true };

interface ValueType<T> {
  /** Returns undefined after reporting an error. */
  readonly read: (node: YamlNode, context: ReadContext) => T | undefined;
  /** The builders are passed in so that reading a manifest does not construct schemas. */
  readonly schema: (schemas: ValueSchemas) => z.ZodType;
  /** The inverse of `read`, if the value is not valid manifest input as it is. */
  write?(value: T): unknown;
  formatDefault?(value: T): string;
}

interface Options<T> {
  readonly help: string;
  /** Further rules for the value, one sentence or two each. `paddock explain` lists them. */
  readonly details?: readonly string[];
  readonly example: string;
  readonly default?: T;
  /** Describes a default that is computed or structured. */
  readonly defaultHelp?: string;
  readonly change: ChangeClass;
  /** Replaces the standard help text of the change class. */
  readonly changeHelp?: string;
}

/**
 * How a change reaches an existing node. `grow` is a resize upwards and a recreate downwards, `reload` applies
 * `restart`, `up` applies `record` in place, and `drift` needs a recreate of the whole lab.
 */
export type ChangeClass = 'recreate' | 'resize' | 'grow' | 'restart' | 'record' | 'drift' | 'rename' | 'none';

/**
 * A variable with a `field` is copied to that NodeSpec field, compared by `plan` and written to the saved manifest.
 * An optional field is left out while it has its default value, so adding a field changes no existing spec hash.
 */
type Binding<T> =
  | { readonly field?: never }
  | { [F in keyof NodeSpec]-?: [T] extends [NodeSpec[F]] ? FieldBinding<F, T> : never }[keyof NodeSpec];

type FieldBinding<F extends keyof NodeSpec, T> = {
  readonly field: F;
  readonly change: 'recreate' | InPlaceChange<F>;
} & (undefined extends NodeSpec[F]
  ? { readonly omitDefault: true }
  : { readonly default: T; readonly omitDefault?: never });

/** The changes that the engine can apply without a recreate. */
type InPlaceChange<F> = F extends keyof NodeSizes
  ? 'resize' | 'grow'
  : F extends 'aliases' | 'sshPort' | 'rootLogin' | 'loopbackPorts'
    ? 'record'
    : F extends 'interface' | 'defaultRoute'
      ? 'restart'
      : never;

export function valueType<T>(
  read: ValueType<T>['read'],
  schema: ValueType<T>['schema'],
  write: (value: T) => unknown = (value) => value,
): ValueType<T> {
  return { read, schema, write };
}

export const boolean = valueType(readBoolean, (s) => s.boolean);

export function integer(range: Parameters<typeof readInteger>[2]): ValueType<number> {
  return {
    read: (node, context) => readInteger(node, context, range),
    schema: (s) => s.integer(range.min, range.max),
  };
}

export function size(rule: SizeRule): ValueType<number> {
  return {
    read: (node, context) => readSize(node, context, rule),
    schema: (s) => s.size,
    write: formatSize,
    formatDefault: (bytes) => String(bytes / bytesPerUnit[rule.bareUnit]),
  };
}

export function choice<const C extends string>(
  choices: readonly C[],
  synonyms: Readonly<Record<string, NoInfer<C>>> = {},
): ValueType<C> {
  return {
    read: (node, context) => readChoice(node, context, choices, synonyms),
    schema: (s) => s.choice([...choices, ...Object.keys(synonyms)]),
  };
}

/** For variables that belong to another tool: every value is accepted. A blank value is null. */
export const anyText: ValueType<string | null> = {
  read(node) {
    if (node.kind !== 'scalar') return '';
    // `null` has always given a valid node name, such as `null-1`, which existing labs keep.
    return (isNull(node) && node.text !== 'null') || node.text.trim() === '' ? null : node.text;
  },
  schema: (s) => s.any,
};
