// Building blocks for the table in variables.ts. A descriptor defines how a variable is read, documented and applied.
import type { NodeSizes, NodeSpec } from '../spec/spec.ts';
import { Input, invalid, type ReadContext, type Schema, type ValueType, type Writer } from './value-type.ts';
import type { YamlNode } from './yaml-tree.ts';

/** Describes a manifest variable. The compiler checks the default and the field against the reader's result. */
export function variable<T, const O extends Options<T> & Binding<T>>(type: ValueType<T>, options: O): Variable<T> & O {
  const read = (node: YamlNode, context: ReadContext): T | undefined => {
    const value = type.read(new Input(node, context));
    return value === invalid ? undefined : value;
  };
  return { read, schema: type.schema, ...type.writer, ...options };
}

export type Descriptor = Variable<unknown> & Options<unknown> & { readonly omitDefault?: true };

interface Variable<T> extends Writer<T> {
  /** Returns undefined after reporting an error. */
  readonly read: (node: YamlNode, context: ReadContext) => T | undefined;
  readonly schema: Schema;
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
