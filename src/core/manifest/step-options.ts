// The value types of the step options that have a syntax of their own. Some variables use them too.
import * as z from 'zod';
import type { HostTerm, SecretSource, StepEnvironment } from '../provision/model.ts';
import { parseTimeout } from '../provision/timeout.ts';
import type { NoticeReason } from '../report/notice-explanations.ts';
import { scalar } from './value-readers.ts';
import { type Input, invalid, type Invalid, objectSchema, shared, unreadMapping, ValueType } from './value-type.ts';
import { hasCustomTag, isNull, mergedEntries } from './yaml-tree.ts';

export function refuse(input: Input, rule: string): Invalid {
  return input.reject('bad_step', { rule });
}

function warn(input: Input, reason: NoticeReason, problem: string): void {
  const { subject, variable, notify } = input.context;
  notify({ level: 'warning', reason, at: input.at, message: `${subject} ${variable}: ${problem}` });
}

const scalarSchema = shared(() => z.union([z.string(), z.number(), z.boolean()]));

/** Any scalar as it is written, for text in which Jinja is expected. */
export const templateText = new ValueType(scalarSchema, (input) => {
  const { node } = input;
  if (node.kind !== 'scalar' || (hasCustomTag(node) && node.tag !== '!unsafe')) return scalar('text').read(input);
  return /[\0\p{Cs}]/u.test(node.text) ? refuse(input, 'remove the NUL character or invalid Unicode') : node.text;
});

/** Jinja gets only a warning, because shell text often resembles a template: `${#list}`, `{{.ID}}`. */
export const literal = templateText.refine((text, input) => {
  const problem =
    'Paddock does not evaluate Jinja, and passes {{ }} on as text. Tag the value with !unsafe to confirm that';
  if (input.node.tag === null && /\{\{\s*[A-Za-z_]/u.test(text)) warn(input, 'template_not_evaluated', problem);
  return text;
});

export const command = literal.refine((text, input) =>
  text.trim() === '' || isNull(input.node) ? refuse(input, 'expected a shell command') : text,
);

/** Keeps a trailing slash, which selects the contents of a directory. */
export const path = literal.withSchema(z.string).refine((text, input) => {
  const rule = 'expected a path such as /srv/app, conf/app or ~/app, without control characters';
  return isNull(input.node) || text === '' || /\p{Cc}|^~[^/]/u.test(text) ? input.reject('bad_path', { rule }) : text;
});

const hostTerms = scalar('a group or a node').refine((text, input) => {
  const terms = text.split(/[,:]/u).flatMap((term) => term.trim() || []);
  // An empty pattern is reported as an unknown name.
  return (terms.length === 0 ? [''] : terms).map((term): HostTerm => {
    const operator = (['&', '!'] as const).find((each) => term.startsWith(each)) ?? '';
    return { name: term.slice(operator.length).trim(), operator, at: input.at };
  });
});

const hostPattern = new ValueType(z.string, (input) => {
  const { node } = input;
  // YAML reads `!db` as a tag and `&db` as an anchor, each of an empty value.
  if (node.kind === 'scalar' && node.text === '' && (hasCustomTag(node) || node.hasAnchor === true))
    return refuse(input, 'put a pattern that starts with ! or & in quotes, for example "!db"');
  return hostTerms.read(input);
});

/** As in a play, one string may list several names. */
export const hosts = hostPattern.list({ example: '[primary, standby]' }).refine((patterns) => patterns.flat());

/** Quoted text, an escaped character, a substitution, or a character that does not end a word. */
const shellWordPart = /'[^']*'|"(?:[^"\\]|\\.)*"|\\.|`[^`]*`|\$\([^()]*\)|\$\{[^{}]*\}|[^ \t\r\n'"\\`;&|<>()]/u;
const shellWord = new RegExp(`[ \\t\\r\\n]*((?!#)(?:${shellWordPart.source})+)`, 'gsuy');

/** A string must consist of shell words only. They are returned as written, with one space between them. */
const shellWords = literal.refine((text, input) => {
  const words = [...text.matchAll(shellWord)];
  const [next] = text.slice(words.reduce((length, [whole]) => length + whole.length, 0)).trim();
  if (next === undefined) return words.map(([, word]) => word).join(' ');
  const problem = /['"`\\]/u.test(next) ? `an unmatched ${next}` : `an unquoted ${next}`;
  return refuse(input, `a string is split into words as in a shell, but has ${problem}; quote it, or write a list`);
});

/** Reads a string with `words`, and anything else as a list. */
export function wordsOrList<W, L>(words: ValueType<W>, items: ValueType<L>): ValueType<W | L> {
  return words.or(items, ({ node }) => node.kind !== 'scalar' || isNull(node)).withSchema(items.schema);
}

export const shellArguments = wordsOrList(shellWords, literal.list({ example: '[--port, 8080]' }));

const exclusion = literal.refine((text, input) => {
  if (!isNull(input.node) && !/^\s*$|\p{Cc}|(?:^|\/)\.\.(?:\/|$)/u.test(text)) return text;
  return refuse(input, 'expected a pattern inside the copied directory, such as .git, "*.log" or /build');
});

export const exclusions = exclusion.list({ example: '[.git, "*.log", /build]' });

const modePattern = /^(?:0o?)?([0-7]{3,4})$/u;
const modeSchema = (): z.ZodType => z.int().min(0).max(7777).or(z.string().regex(modePattern));

/** Always octal, whatever type YAML gives the value. */
export const fileMode = scalar('an octal mode, for example 0644', modeSchema).refine((text, input) => {
  const digits = modePattern.exec(text)?.[1];
  if (digits === undefined) return refuse(input, 'expected three or four octal digits, for example 0644');
  return Number.parseInt(digits, 8);
});

const ownerPattern = /^\w[\w.@-]*\$?(?::\w[\w.@-]*)?$/u;
const ownerSchema = (): z.ZodType => z.int().min(0).or(z.string().regex(ownerPattern));

export const owner = scalar('a user, for example app or app:staff', ownerSchema).refine((text, input) => {
  if (ownerPattern.test(text) && !isNull(input.node)) return text;
  return refuse(input, 'expected user or user:group, as names or numbers');
});

/** A time in seconds. */
export function timeout(reason: 'bad_step' | 'bad_setting'): ValueType<number> {
  const rule = 'expected 1s to 24h, for example 90s, 10m or 2h';
  const written = scalar('a time, for example 10m', () => z.string().or(z.number()));
  return written.refine((text, input) => parseTimeout(text) ?? input.reject(reason, { rule }));
}

const variableNamePattern = /^[A-Za-z_]\w*$/u;
const secretExample = '{ from_env: DB_PASSWORD } or { from_file: password.txt }';
const variableName = new ValueType(z.string, ({ node }) => (node.kind === 'scalar' ? node.text : ''));

const secretFields = { from_env: variableName.optional(), from_file: path.optional() };

const secretSource = unreadMapping({ fields: secretFields, example: secretExample })
  .withSchema(() =>
    objectSchema({ from_env: variableName.required() }).or(objectSchema({ from_file: path.required() })),
  )
  .refine((fields, input): SecretSource | Invalid => {
    if (fields.has('from_file') && !fields.has('from_env')) {
      const fromFile = fields.get('from_file');
      return fromFile === undefined ? invalid : { fromFile };
    }
    const fromEnv = fields.get('from_env') ?? '';
    if (variableNamePattern.test(fromEnv) && !fields.has('from_file')) return { fromEnv };
    return refuse(input, `expected ${secretExample}`);
  });

const variableValue = literal.or(secretSource, ({ node }) => node.kind === 'map');
const environmentSchema = shared(() => z.record(z.string(), variableValue.schema()));
export const environment = new ValueType(environmentSchema, readEnvironment);

function readEnvironment(input: Input): StepEnvironment | Invalid {
  // The value is not shown, because it may be a password.
  if (input.node.kind !== 'map' || hasCustomTag(input.node))
    return input.reject('wrong_type', { shown: '…', expected: 'a mapping, for example { PGUSER: app }' });
  const env: [string, string | SecretSource][] = [];
  for (const [name, { key, value }] of mergedEntries(input.node, { ...input.context, keys: 'strict' })) {
    const own = input.child(`.${name}`, value);
    if (!variableNamePattern.test(name))
      refuse(input.child(`.${name}`, key), 'a variable name has only letters, digits and _');
    const read = variableValue.read(own);
    if (read !== invalid) env.push([name, read]);
    if (typeof read === 'string' && value.tag === null && expectsExpansion(name, read)) {
      const problem = `$ is not expanded, so the step gets this text as it is. Extend ${name} in the step's command, or in a profile with login: true`;
      warn(own, 'variable_not_expanded', problem);
    }
  }
  return Object.fromEntries(env);
}

/** Other values may contain a literal `$`, as passwords do. */
function expectsExpansion(name: string, text: string): boolean {
  return [...text.matchAll(/\$\{?([A-Za-z_]\w*)/gu)].some(([, used]) => used === name || name.endsWith('PATH'));
}
