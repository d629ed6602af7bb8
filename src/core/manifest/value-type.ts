// A value type declares a manifest value once. Its reader and its JSON Schema both follow from that declaration.
import * as z from 'zod';
import { nearestName } from '../base/text.ts';
import type { ValueLocation } from '../errors/manifest.ts';
import { failure, type Failure, type FailureFields, type Reason } from '../errors/result.ts';
import type { Notify } from './diagnostics.ts';
import {
  isNull,
  isTemplate,
  mergedEntries,
  type PositionResolver,
  shortTag,
  showNode,
  type YamlNode,
} from './yaml-tree.ts';

/** The owner (`subject`) and name of the variable being read, and where its diagnostics go. */
export interface ReadContext {
  readonly subject: string;
  readonly variable: string;
  /** Converts a node's offset to its file, line and column. */
  readonly locate: PositionResolver;
  readonly report: (failure: Failure) => void;
  readonly notify: Notify;
}

/** A reader returns this after reporting an error, so that validation can continue. */
export const invalid = Symbol('invalid');
export type Invalid = typeof invalid;

type Reader<T> = (input: Input) => T | Invalid;

/** A function, so that reading a manifest constructs no schema. */
export type Schema = () => z.ZodType;

/** The JSON Schema defines such a schema once, and refers to it from every use. */
export function shared<S extends z.ZodType>(build: () => S): () => S {
  let schema: S | undefined;
  return () => (schema ??= build());
}

/** The reasons whose errors are about one value. */
type ValueReason = { [R in Reason]: FailureFields[R] extends ValueLocation ? R : never }[Reason];

/** A value that is being read. */
export class Input {
  readonly node: YamlNode;
  readonly context: ReadContext;

  constructor(node: YamlNode, context: ReadContext) {
    this.node = node;
    this.context = context;
  }

  get at(): ValueLocation['at'] {
    return this.context.locate(this.node.offset);
  }

  with(changes: Partial<ReadContext>): Input {
    return new Input(this.node, { ...this.context, ...changes });
  }

  /** A list item or a field. `suffix` is for example `[0]` or `.size`. */
  child(suffix: string, node: YamlNode): Input {
    return new Input(node, { ...this.context, variable: `${this.context.variable}${suffix}` });
  }

  /** True for a scalar that is one of the words, in any case. */
  isWord(words: readonly string[]): boolean {
    return this.node.kind === 'scalar' && words.includes(this.node.text.toLowerCase());
  }

  /** Reports an error about the value. `shown` replaces the value in the message. */
  reject<R extends ValueReason>(
    reason: R,
    details: Omit<FailureFields[R], keyof ValueLocation> & { readonly shown?: string },
  ): Invalid {
    const { subject, variable, report } = this.context;
    // The compiler cannot see that the location and the details are all fields of the reason.
    report({ reason, at: this.at, subject, variable, shown: showNode(this.node), ...details } as unknown as Failure);
    return invalid;
  }

  /** Reports a Jinja template or a YAML tag. Returns true if it found one. */
  rejectTemplateOrTag(): boolean {
    if (this.node.tag !== null) this.reject('tagged_value', { tag: shortTag(this.node.tag) });
    else if (isTemplate(this.node)) this.reject('jinja_value', {});
    else return false;
    return true;
  }
}

export interface Writer<T> {
  /** The inverse of the reader, if the value is not valid manifest input as it is. */
  write?(value: T): unknown;
  formatDefault?(value: T): string;
}

export class ValueType<T> {
  /** For editors. It covers the form of the value, and only the reader checks every rule. */
  readonly schema: Schema;
  readonly read: Reader<T>;
  readonly writer: Writer<T>;

  constructor(schema: Schema, read: Reader<T>, writer: Writer<T> = {}) {
    this.schema = schema;
    this.read = read;
    this.writer = writer;
  }

  withSchema(schema: Schema): ValueType<T> {
    return new ValueType(schema, this.read, this.writer);
  }

  withWriter(writer: Writer<T>): ValueType<T> {
    return new ValueType(this.schema, this.read, writer);
  }

  /** Checks or converts the valid values. */
  refine<U>(convert: (value: T, input: Input) => U | Invalid): ValueType<U> {
    return new ValueType<U>(this.schema, (input) => {
      const value = this.read(input);
      return value === invalid ? invalid : convert(value, input);
    });
  }

  /** `isOther` selects the reader, so that an error describes the form that the user meant. */
  or<U>(other: ValueType<U>, isOther: (input: Input) => boolean): ValueType<T | U> {
    const schema: Schema = () => this.schema().or(other.schema());
    return new ValueType<T | U>(schema, (input) => (isOther(input) ? other : this).read(input));
  }

  /** A single value counts as a list of one. */
  list(rules: ListRules<T>): ValueType<readonly T[]> {
    const schema: Schema = () => oneOrMany(this.schema(), rules.limit?.max);
    return new ValueType<readonly T[]>(schema, (input) => readList(input, this.read, rules));
  }

  /** A field of a mapping. Editors show the description. */
  required(description?: string): Field<T, true> {
    const schema = shared(() => (description === undefined ? this.schema() : this.schema().describe(description)));
    return { read: this.read, schema, isRequired: true };
  }

  optional(description?: string): Field<T, false> {
    return { read: this.read, schema: shared(() => this.required(description).schema().optional()), isRequired: false };
  }
}

interface ListRules<T> {
  readonly example: string;
  /** Compares a valid item with the accepted items before it, and returns the item to keep. */
  check?(item: T, earlier: readonly T[], input: Input): T | Invalid;
  readonly limit?: {
    readonly max: number;
    readonly reason: 'too_many_disks' | 'too_many_shares';
    readonly noun: string;
  };
}

export function oneOrMany(item: z.ZodType, max?: number): z.ZodType {
  return z.union([max === undefined ? z.array(item) : z.array(item).max(max), item]);
}

/** Reads every item, so that all errors are reported. */
export function readList<T>(input: Input, read: Reader<T>, rules: ListRules<T>): T[] | Invalid {
  const { example, limit } = rules;
  const { node } = input;
  const items = node.kind === 'list' ? node.items.map((item, index) => input.child(`[${index}]`, item)) : [input];
  const isTooLong = limit !== undefined && items.length > limit.max;
  if (isTooLong) input.reject(limit.reason, { shown: `${items.length} ${limit.noun}`, limit: limit.max });
  if (input.rejectTemplateOrTag()) return invalid;
  if (isNull(node)) return input.reject('wrong_type', { expected: `a list, for example ${example}` });
  const values: T[] = [];
  for (const item of items) {
    let value = read(item);
    if (value !== invalid && rules.check !== undefined) value = rules.check(value, values, item);
    if (value !== invalid) values.push(value);
  }
  return isTooLong || values.length < items.length ? invalid : values;
}

interface Field<T, IsRequired extends boolean> {
  readonly schema: Schema;
  readonly read: Reader<T>;
  readonly isRequired: IsRequired;
}

type FieldTable = Readonly<Record<string, Field<unknown, boolean>>>;
type ValueOf<F> = F extends Field<infer T, boolean> ? T : never;
type Values<S> = { readonly [K in keyof S]: ValueOf<S[K]> | (S[K] extends { isRequired: true } ? never : undefined) };

interface Shape<S> {
  readonly fields: S;
  readonly example: string;
  /** The error about an unknown field lists these fields before the others. */
  readonly listFirst?: readonly NoInfer<keyof S & string>[];
  /** A scalar in place of the mapping is the value of this field. */
  readonly shorthand?: NoInfer<keyof S & string>;
}

/** A mapping with a fixed set of fields. `convert` runs if all of them are valid. */
export function mapping<S extends FieldTable, T>(
  shape: Shape<S>,
  convert: (values: Values<S>, fields: Fields<S>) => T | Invalid,
): ValueType<T> {
  return unreadMapping(shape).refine<T>((fields) => {
    const values = fields.readAll();
    return values === invalid ? invalid : convert(values, fields);
  });
}

/** For fields that depend on each other. It checks only the keys, and the caller chooses which values to read. */
export function unreadMapping<S extends FieldTable>(shape: Shape<S>): ValueType<Fields<S>> {
  const schema = shared(() => {
    const object = objectSchema(shape.fields);
    const shorthand = shape.shorthand && shape.fields[shape.shorthand];
    return shorthand ? object.or(shorthand.schema()) : object;
  });
  return new ValueType(schema, (input) => readKeys(input, shape));
}

export function objectSchema(fields: FieldTable): z.ZodType {
  return z.strictObject(Object.fromEntries(Object.entries(fields).map(([key, field]) => [key, field.schema()])));
}

/** Unknown fields and missing required fields are errors. */
function readKeys<S extends FieldTable>(input: Input, shape: Shape<S>): Fields<S> | Invalid {
  const { node } = input;
  const { fields: table, example, listFirst = [], shorthand } = shape;
  const nodes = new Map<string, YamlNode>();
  const fields = new Fields(input, table, nodes);
  if (shorthand !== undefined && node.kind === 'scalar') {
    nodes.set(shorthand, node);
    return fields;
  }
  if (input.rejectTemplateOrTag()) return invalid;
  if (node.kind !== 'map') return input.reject('wrong_type', { expected: `a mapping, for example ${example}` });
  const { subject, variable, locate, report } = fields.input.context;
  const names = [...new Set([...listFirst, ...Object.keys(table)])];
  for (const [field, { key, value }] of mergedEntries(node, { locate, report, keys: 'strict' })) {
    nodes.set(field, value);
    if (names.includes(field)) continue;
    const about = { at: locate(key.offset), subject, variable, field, fields: names };
    report(failure('unknown_field', { ...about, nearest: nearestName(field, names) }));
  }
  for (const name of names)
    if (table[name]?.isRequired === true && !nodes.has(name)) fields.rejectMissing(name, example);
  return fields.hasErrors ? invalid : fields;
}

/** The fields of one mapping. Each is read at its first use. */
export class Fields<S extends FieldTable> {
  /** The whole mapping. */
  readonly input: Input;
  /** True once an error was reported about `input` or a field. */
  hasErrors = false;
  readonly #table: S;
  readonly #nodes: ReadonlyMap<string, YamlNode>;
  readonly #values = new Map<string, unknown>();

  constructor(input: Input, table: S, nodes: ReadonlyMap<string, YamlNode>) {
    const report = (error: Failure): void => {
      this.hasErrors = true;
      input.context.report(error);
    };
    this.input = input.with({ report });
    this.#table = table;
    this.#nodes = nodes;
  }

  has(key: keyof S & string): boolean {
    return this.#nodes.has(key);
  }

  /** An absent field has the position of the mapping. */
  inputOf(key: keyof S & string): Input {
    return this.input.child(`.${key}`, this.#nodes.get(key) ?? this.input.node);
  }

  /** Returns undefined if the field is absent or invalid. `read` replaces a reader that depends on another field. */
  get<K extends keyof S & string>(key: K, read?: Reader<ValueOf<S[K]>>): ValueOf<S[K]> | undefined {
    if (this.has(key) && !this.#values.has(key))
      this.#values.set(key, (read ?? this.#table[key]?.read)?.(this.inputOf(key)));
    const value = this.#values.get(key);
    // The key determines the type of the value.
    return value === invalid ? undefined : (value as ValueOf<S[K]> | undefined);
  }

  readAll(): Values<S> | Invalid {
    const entries = Object.keys(this.#table).map((key) => [key, this.get(key)]);
    return this.hasErrors ? invalid : (Object.fromEntries(entries) as Values<S>);
  }

  rejectMissing(field: keyof S & string, example: string): void {
    const { subject, variable, report } = this.input.context;
    report(failure('missing_field', { at: this.input.at, subject, variable, field, example }));
  }
}

type WithoutUnset<T> = { [K in keyof T as undefined extends T[K] ? never : K]: T[K] } & {
  [K in keyof T as undefined extends T[K] ? K : never]?: Exclude<T[K], undefined>;
};

/** Hashes and saved manifests distinguish an absent key from an undefined value. */
export function withoutUnset<const T extends object>(values: T): WithoutUnset<T> {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as WithoutUnset<T>;
}

export function unlessEmpty<T extends { readonly length: number }>(values: T | undefined): T | undefined {
  return values?.length === 0 ? undefined : values;
}
