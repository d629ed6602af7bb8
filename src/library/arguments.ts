// Checks arguments at run time. Test code is rarely type-checked, and a misspelled `nodes` would select the whole lab.
// The checks avoid zod, which defines global variables in the process that loads it.
import { inspect, types } from 'node:util';
import { localError } from './error.ts';

type Rule = readonly [expected: string, accepts: (value: unknown) => boolean];

const text: Rule = ['a non-empty string', (value) => isText(value) && value !== ''];
const flag: Rule = ['true or false', (value) => typeof value === 'boolean'];
const callback: Rule = ['a function', (value) => typeof value === 'function'];
const amount: Rule = ['a number of at least 0', (value) => Number.isFinite(value) && Number(value) >= 0];
const count: Rule = ['a whole number of at least 1', (value) => Number.isSafeInteger(value) && Number(value) >= 1];
const list: Rule = [
  'a non-empty array of strings',
  (value) => Array.isArray(value) && value.length > 0 && Array.from(value).every(isText),
];

const rules = {
  all: flag,
  approve: callback,
  args: list,
  argv: list,
  cache: flag,
  check: flag,
  cwd: text,
  delayMs: amount,
  deletePersistent: flag,
  resetCorruptDisks: flag,
  disk: text,
  diskOnly: flag,
  disposeOnExit: flag,
  env: [
    'an object with string values',
    (value) => isRecord(value) && Object.values(value).every((each) => each === undefined || isText(each)),
  ],
  errors: flag,
  expectPlan: text,
  file: ['a path', (value) => isText(value) && value !== '' && value !== '-'],
  force: flag,
  from: list,
  fromLab: text,
  guestPort: ['a port number or a string such as 5353/udp', (value) => typeof value === 'number' || isText(value)],
  home: text,
  ignore: ['an array of strings', (value) => Array.isArray(value) && Array.from(value).every(isText)],
  image: text,
  input: ['a string or a Uint8Array', (value) => typeof value === 'string' || types.isUint8Array(value)],
  iops: count,
  keepClock: flag,
  lab: text,
  lines: [
    'a whole number up to 100000',
    (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= 100_000,
  ],
  linkDown: flag,
  lossPercent: amount,
  manifest: ['YAML text or an object', (value) => typeof value === 'string' || isRecord(value)],
  markDone: flag,
  name: text,
  network: text,
  node: ['a node name', (value) => isText(value) && /^[\w-]+$/u.test(value)],
  nodes: list,
  onEvent: callback,
  oneWay: flag,
  options: ['an object', isRecord],
  parallel: count,
  patch: flag,
  path: text,
  preserve: flag,
  protocol: ['tcp or udp', (value) => value === 'tcp' || value === 'udp'],
  provision: flag,
  recursive: flag,
  remote: text,
  restart: flag,
  save: text,
  setClock: flag,
  shares: flag,
  showPrivate: flag,
  signal: ['an AbortSignal', (value) => isRecord(value) && 'aborted' in value && 'addEventListener' in value],
  since: text,
  snapshot: text,
  source: [
    'serial, qemu, provision or network',
    (value) => ['serial', 'qemu', 'provision', 'network'].some((each) => each === value),
  ],
  stall: flag,
  step: text,
  sudo: flag,
  temporary: flag,
  until: text,
  variable: [
    'a name of letters, digits and underscores that starts with no digit',
    (value) => isText(value) && /^[A-Za-z_]\w*$/u.test(value),
  ],
  wait: flag,
  writableShares: flag,
  yes: flag,
} satisfies Record<string, Rule>;

export type ArgumentName = keyof typeof rules;

/** Returns the value, or throws `usage_error`. */
export function checked<T>(name: ArgumentName, value: T): T {
  const [expected, accepts] = rules[name];
  if (accepts(value)) return value;
  // The environment may contain secrets.
  const shown = name === 'env' ? '' : ` ${inspect(value, { depth: 0, breakLength: Infinity, maxStringLength: 80 })}`;
  throw localError('usage_error', `invalid ${name}${shown}; expected ${expected}`);
}

/** Throws `usage_error` for an unknown or invalid option. Every call accepts `signal` and `onEvent`. */
export function checkOptions(call: string, options: object, specific: readonly ArgumentName[]): void {
  const known = [...specific, 'signal', 'onEvent'] as const;
  for (const [key, value] of Object.entries(checked('options', options))) {
    const name = known.find((each) => each === key);
    if (name === undefined)
      throw localError('usage_error', `${call} has no option ${key}; its options are ${known.join(', ')}`);
    if (value !== undefined) checked(name, value);
  }
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && !value.includes('\0');
}

function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
