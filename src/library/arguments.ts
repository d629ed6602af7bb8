// Checks arguments at run time. Test code is rarely type-checked, and a misspelled `nodes` would select the whole lab.
// The checks avoid zod, which defines global variables in the process that loads it.
import { inspect, types as builtInTypes } from 'node:util';
import { type Field, isText, libraryType, type LibraryType, types } from '../operations/define.ts';
import { logSources, maxLogLines } from '../operations/inspect/spec.ts';
import { type CallName, specs } from '../operations/specs.ts';
import { localError } from './error.ts';

const callback = libraryType('function', 'a function', (value) => typeof value === 'function');

/** The arguments that no spec has. */
const ownTypes = {
  approve: callback,
  args: types.list,
  argv: types.list,
  cwd: types.text,
  disposeOnExit: types.flag,
  env: libraryType(
    'object',
    'an object with string values',
    (value) => isRecord(value) && Object.values(value).every((each) => each === undefined || isText(each)),
  ),
  file: libraryType('string', 'a path', (value) => types.text.accepts(value) && value !== '-'),
  guestPort: libraryType(
    'number | string',
    'a port number or a string such as 5353/udp',
    (value) => typeof value === 'number' || isText(value),
  ),
  home: types.text,
  image: types.text,
  input: libraryType(
    'string | Uint8Array',
    'a string or a Uint8Array',
    (value) => typeof value === 'string' || builtInTypes.isUint8Array(value),
  ),
  lab: types.text,
  lines: libraryType(
    'number',
    `a whole number up to ${maxLogLines}`,
    (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= maxLogLines,
  ),
  manifest: libraryType(
    'string | object',
    'YAML text or an object',
    (value) => typeof value === 'string' || isRecord(value),
  ),
  node: types.node,
  onEvent: callback,
  options: libraryType('object', 'an object', isRecord),
  path: types.text,
  remote: types.text,
  signal: libraryType(
    'AbortSignal',
    'an AbortSignal',
    (value) => isRecord(value) && 'aborted' in value && 'addEventListener' in value,
  ),
  source: libraryType(
    'string',
    'serial, qemu, provision or network',
    (value) => value !== 'events' && logSources.some((each) => each === value),
  ),
  sudo: types.flag,
  temporary: types.flag,
  variable: libraryType(
    'string',
    'a name of letters, digits and underscores that starts with no digit',
    (value) => isText(value) && /^[A-Za-z_]\w*$/u.test(value),
  ),
};

export type ArgumentName = keyof typeof ownTypes;

/** Returns the value, or throws `usage_error`. */
export function checked<T>(name: ArgumentName, value: T): T {
  return check(name, ownTypes[name], value);
}

/** Checks the values of an operation's required arguments, and gives them their names. */
export function namedArguments(operation: CallName, values: readonly unknown[]): object {
  const fields = requiredFields(operation);
  return Object.fromEntries(
    fields.map(([name, { library = types.text }], index) => [name, check(name, library, values[index])]),
  );
}

export function requiredFields(operation: CallName): readonly (readonly [string, Field])[] {
  return Object.entries(specs[operation].fields).filter(([, field]) => field.required);
}

/** The fields that the library takes as options. A method names its node in another way. */
export function optionFields(operation: CallName): readonly (readonly [string, Field])[] {
  const { fields, options = {} } = specs[operation];
  return Object.entries(fields).filter(
    ([name, field]) => field.library && !field.required && name !== 'node' && (name === 'nodes' || name in options),
  );
}

/** Throws `usage_error` for an unknown or invalid option. Every call accepts `signal` and `onEvent`. */
export function checkOptions(call: string, options: object, own: readonly ArgumentName[], operation?: CallName): void {
  const known = new Map(operation && optionFields(operation).map(([name, { library }]) => [name, library]));
  const approval = known.has('yes') ? (['approve'] as const) : [];
  for (const name of [...approval, ...own, 'signal', 'onEvent'] as const) known.set(name, ownTypes[name]);
  for (const [name, value] of Object.entries(checked('options', options))) {
    const type = known.get(name);
    if (type === undefined)
      throw localError('usage_error', `${call} has no option ${name}; its options are ${[...known.keys()].join(', ')}`);
    if (value !== undefined) check(name, type, value);
  }
}

function check<T>(name: string, { expected, accepts }: LibraryType, value: T): T {
  if (accepts(value)) return value;
  // The environment may contain secrets.
  const shown = name === 'env' ? '' : ` ${inspect(value, { depth: 0, breakLength: Infinity, maxStringLength: 80 })}`;
  throw localError('usage_error', `invalid ${name}${shown}; expected ${expected}`);
}

function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
