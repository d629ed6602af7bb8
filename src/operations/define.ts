// The types of arguments and options, the common sets of traits, and the function that declares an operation with them.
// Specs load nothing else, so that the library can read them in its user's process.
import type { Traits } from '../core/commands/traits.ts';

/** An argument or an option. Its key in the spec is its name in the request and in the library, and gives its flag. */
export interface Field<T = unknown> {
  /** The value of a request that omits the field. */
  readonly initial: T;
  /** For the help. The CLI does not offer a field that has neither this nor `negation`. */
  readonly description?: string;
  /** The description of `--no-NAME`, which sets the field to false. */
  readonly negation?: string;
  /** The name of the argument, or of the option's value, in the help. A switch has none. */
  readonly value?: string;
  /** The letter of the short flag. */
  readonly short?: string;
  /** The long flag without its dashes, if it is not the key. */
  readonly long?: string;
  readonly required?: true;
  /** The value is a list: the remaining arguments, or every use of the option. */
  readonly repeats?: true;
  /** The values that shell completion offers. */
  readonly choices?: readonly string[];
  /** The CLI makes the value an absolute path. */
  readonly isPath?: true;
  /** Reads the text of a command line. */
  readonly parse?: (text: string) => T | Problem;
  /** The value names one node, or a group of one. A disk's owner may also be a destroyed node. */
  readonly names?: 'node' | 'disk owner';
  /** The switch turns its command into this operation. `preview` is the read-only form of the command's own. */
  readonly selects?: string;
  /** The library does not offer a field without it. */
  readonly library?: LibraryType | undefined;
  /** The comment in the library's declarations, if the description fits only the CLI. */
  readonly doc?: string;
}

export class Problem {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export interface LibraryType {
  /** In TypeScript's notation. */
  readonly type: string;
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
}

export type Fields = Readonly<Record<string, Field>>;
// oxlint-disable-next-line typescript/no-generated-empty-object-type -- It must have no keys, not even an index.
export type NoFields = Record<never, never>;
export type Values<Of extends Fields> = { readonly [Key in keyof Of]: Of[Key]['initial'] };

export function isText(value: unknown): value is string {
  return typeof value === 'string' && !value.includes('\0');
}

export function libraryType(type: string, expected: string, accepts: LibraryType['accepts']): LibraryType {
  return { type, expected, accepts };
}

const isTextList = (value: unknown): value is string[] => Array.isArray(value) && Array.from(value).every(isText);

export const types = {
  flag: libraryType('boolean', 'true or false', (value) => typeof value === 'boolean'),
  text: libraryType('string', 'a non-empty string', (value) => isText(value) && value !== ''),
  node: libraryType('string', 'a node name', (value) => isText(value) && /^[\w-]+$/u.test(value)),
  amount: libraryType('number', 'a number of at least 0', (value) => Number.isFinite(value) && Number(value) >= 0),
  count: libraryType(
    'number',
    'a whole number of at least 1',
    (value) => Number.isSafeInteger(value) && Number(value) >= 1,
  ),
  list: libraryType(
    'readonly string[]',
    'a non-empty array of strings',
    (value) => isTextList(value) && value.length > 0,
  ),
  anyList: libraryType('readonly string[]', 'an array of strings', isTextList),
};

type Extras = Omit<Field, 'initial' | 'parse' | 'required'>;
export type Argument<T> = Field<T> & { readonly required: true };

export function flag(description: string, extras?: Extras): Field<boolean> {
  return { initial: false, description, library: types.flag, ...extras };
}

/** True unless the user gives `--no-NAME`. */
export function negatable(negation: string, extras?: Extras): Field<boolean> {
  return { initial: true, negation, library: types.flag, ...extras };
}

/** `--NAME` and `--no-NAME`. Undefined without either. */
export function toggle(description: string, negation: string, extras?: Extras): Field<boolean | undefined> {
  return { initial: undefined, description, negation, library: types.flag, ...extras };
}

export function text(value: string, description: string, extras?: Extras): Field<string | null> {
  return { initial: null, value, description, library: types.text, ...extras };
}

export function list(value: string, description: string, extras?: Extras): Field<readonly string[]> {
  return { initial: [], value, description, repeats: true, library: types.list, ...extras };
}

/** Gives a text field another type. */
export function parsed<const T, const Initial>(
  field: Field<string | null>,
  initial: Initial,
  parse: (text: string) => T | Problem,
): Field<T | Initial> {
  return { ...field, initial, parse };
}

/** The initial value is never used. */
export function required<T>(field: Field<T>): Argument<NonNullable<T>> {
  return { ...field, required: true } as Argument<NonNullable<T>>;
}

export function cliOnly<Given extends Field>(field: Given): Given {
  return { ...field, library: undefined };
}

/** Only Paddock's own code sets the field. */
export function internal<T>(initial: T): Field<T> {
  return { initial };
}

export const query = { lab: 'required', changes: 'nothing', runsOn: 'server' } as const;
export const hostQuery = { ...query, lab: 'unused' } as const;
export const hostChange = { ...hostQuery, changes: 'host' } as const;
export const clientQuery = { ...query, runsOn: 'client' } as const;
export const clientChange = { ...clientQuery, changes: 'host' } as const;
export const session = { ...query, changes: 'guest', runsOn: 'both' } as const;
export const sharedQuery = { ...query, runsOn: 'both' } as const;
export const labChange = { ...query, changes: 'lab' } as const;
export const nodeChange = { ...labChange, changes: 'nodes' } as const;
export const discardingChange = { ...nodeChange, discards: true } as const;
export const upload = { direction: 'upload', field: 'file' } as const;

/** The facts of a command line that belong to no command. A call of the library has none of them. */
export interface LineFacts {
  /** Absent for text. */
  readonly format?: 'json' | 'yaml' | undefined;
  /** The first of `--lab`, `--home` and `--remote SERVER` that the line has. */
  readonly labOption?: string | undefined;
  readonly printsToTerminal?: boolean | undefined;
}

/** Returns the problem of a request whose values are valid only by themselves. Each rule has one problem. */
export type Rule<Request> = (request: Request, line: LineFacts) => string | false;

/** It may add the traits on which no type depends. */
interface Definition<Arguments extends Fields, Options extends Fields>
  extends Partial<Omit<Traits, 'changes' | 'runsOn'>> {
  /** One line, for `--help`. An operation without it is no command. */
  readonly summary?: string;
  /** Additional text for the command's own help page. */
  readonly details?: string;
  /** The heading under which the help lists the command, if it is not that of its family. */
  readonly group?: string;
  readonly arguments?: Arguments;
  readonly options?: Options;
  /** The CLI and the library refuse a request with the problem of the first rule that it breaks. */
  readonly rules?: readonly Rule<Values<Arguments & Options>>[];
  /** Valid command lines, shown in the help. */
  readonly examples?: readonly string[];
  /** Shows the live progress view if the terminal supports it. */
  readonly showsProgress?: true;
  /** The arguments after the node name or `--all` are a guest command and are not parsed as options. */
  readonly takesGuestCommand?: true;
  /** Every argument after the command's name belongs to another program. */
  readonly passesArguments?: true;
  /** Overrides the exit status of every failure. */
  readonly failureExit?: number;
}

export type Spec = Traits & Definition<Fields, Fields>;

/** An operation that has neither a command nor fields is declared by its traits alone. */
export function defineOperation<
  const Own extends Traits,
  Arguments extends Fields = NoFields,
  Options extends Fields = NoFields,
>(
  traits: Own,
  definition: Definition<Arguments, Options>,
): Own & { readonly arguments: Arguments; readonly options: Options } {
  return { arguments: {} as Arguments, options: {} as Options, ...traits, ...definition };
}

/** Without its dashes. */
export function flagOf(key: string, { long }: Field): string {
  return long ?? key.replaceAll(/[A-Z]/gu, (letter) => `-${letter.toLowerCase()}`);
}
