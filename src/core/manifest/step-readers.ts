// Reads `vm_provision`. Each reader returns undefined after reporting an error.
import { failure } from '../errors/result.ts';
import {
  parseTimeout,
  type SecretSource,
  settingsStepName,
  type StepAction,
  type StepDefinition,
} from '../provision/model.ts';
import {
  childContext,
  locateValue,
  readBoolean,
  readChoice,
  type ReadContext,
  readFields,
  readInteger,
  readList,
  readScalar,
} from './value-readers.ts';
import { hasCustomTag, isNull, mergedEntries, type YamlNode } from './yaml-tree.ts';

const kinds = ['run', 'script', 'copy', 'wait', 'playbook'] as const;
const options = [
  'name',
  'hosts',
  'to',
  'run_on',
  'inputs',
  'sudo',
  'env',
  'timeout',
  'retries',
  'reboot',
  'rerun',
] as const;
const stepExample = '{ name: packages, run: apt-get update, sudo: true }';
const defaultTimeoutSeconds = { wait: 300, other: 3600 } as const;
export const retryRange = { min: 0, max: 100, example: '3' } as const;
export const rerunChoices = ['never', 'changed', 'always'] as const;
const variableNamePattern = /^[A-Za-z_]\w*$/u;

type Fields = Partial<Record<(typeof kinds)[number] | (typeof options)[number], YamlNode>>;
type Reader<T> = (node: YamlNode, context: ReadContext) => T | undefined;

export function readSteps(node: YamlNode, context: ReadContext): readonly StepDefinition[] | undefined {
  const names = new Set<string>();
  const item: Reader<StepDefinition> = (each, itemContext) => {
    const step = readStep(each, itemContext);
    if (step === undefined) return undefined;
    if (names.has(step.name)) {
      refuse(each, itemContext, `another step is named ${step.name}; rename one`);
      return undefined;
    }
    names.add(step.name);
    return step;
  };
  return readList(node, context, { example: `[${stepExample}]`, item });
}

function readStep(node: YamlNode, outer: ReadContext): StepDefinition | undefined {
  const allowed = { fields: [...kinds, ...options], required: ['name'], example: stepExample } as const;
  const fields = readFields(node, outer, allowed);
  if (fields === undefined) return undefined;
  const errors = { count: 0 };
  const context: ReadContext = {
    ...outer,
    report(error) {
      errors.count += 1;
      outer.report(error);
    },
  };
  const read = <T>(field: keyof Fields, reader: Reader<T>): T | undefined => {
    const value = fields[field];
    return value === undefined ? undefined : reader(value, childContext(context, `.${field}`));
  };
  const at = context.locate(node.offset);
  const name = read('name', readStepName);
  const action = readAction(node, fields, context);
  const inputs = read('inputs', (value, own) => readList(value, own, { example: '[roles, files]', item: readPath }));
  const step = {
    hosts: read('hosts', readHosts) ?? [{ name: 'all', at }],
    sudo: read('sudo', readBoolean) ?? (action?.kind === 'copy' && isSystemPath(action.to)),
    env: read('env', readEnvironment) ?? {},
    timeoutSeconds: read('timeout', readTimeout) ?? defaultTimeoutSeconds[action?.kind === 'wait' ? 'wait' : 'other'],
    retries: read('retries', (value, own) => readInteger(value, own, retryRange)) ?? 0,
    reboot: read('reboot', readBoolean) ?? false,
    rerun: read('rerun', (value, own) => readChoice(value, own, rerunChoices)) ?? 'never',
    ...(inputs !== undefined && { inputs }),
  };
  return errors.count > 0 || name === undefined || action === undefined ? undefined : { name, action, ...step, at };
}

/** A copy to such a path needs root. */
function isSystemPath(path: string): boolean {
  return path.startsWith('/') && !/^\/(?:home|tmp)(?:\/|$)/u.test(path);
}

function readAction(node: YamlNode, fields: Fields, context: ReadContext): StepAction | undefined {
  const [kind, ...others] = kinds.filter((each) => fields[each] !== undefined);
  const value = kind === undefined ? undefined : fields[kind];
  if (kind === undefined || value === undefined || others.length > 0) {
    refuse(node, context, `a step needs exactly one of ${kinds.join(', ')}`);
    return undefined;
  }
  if ((kind === 'copy') !== (fields.to !== undefined)) {
    refuse(node, context, 'copy and to belong together, for example { copy: conf/, to: /etc/app }');
    return undefined;
  }
  if (kind !== 'playbook' && fields.run_on !== undefined) {
    refuse(node, context, 'only a playbook has run_on; use hosts to select nodes');
    return undefined;
  }
  if (kind !== 'playbook' && fields.inputs !== undefined) {
    refuse(node, context, 'only a playbook has inputs');
    return undefined;
  }
  const own = childContext(context, `.${kind}`);
  if (kind === 'run' || kind === 'wait') {
    const command = readCommand(value, own);
    return command === undefined ? undefined : { kind, command };
  }
  const path = readPath(value, own);
  if (path === undefined) return undefined;
  if (fields.to !== undefined) {
    const to = readPath(fields.to, childContext(context, '.to'));
    return to === undefined ? undefined : { kind: 'copy', path, to };
  }
  if (kind === 'script') return { kind, path };
  const runOn = fields.run_on && readChoice(fields.run_on, childContext(context, '.run_on'), ['host', 'control']);
  return { kind: 'playbook', path, runOn: runOn ?? 'host' };
}

/** Reads any scalar as it is written, because shell text often resembles a template: `${#list}`, `{{.ID}}`. */
function readLiteral(node: YamlNode, context: ReadContext): string | undefined {
  if (node.kind !== 'scalar' || (hasCustomTag(node) && node.tag !== '!unsafe'))
    return readScalar(node, context, 'text')?.text;
  if (/[\0\p{Cs}]/u.test(node.text)) {
    refuse(node, context, 'remove the NUL character or invalid Unicode');
    return undefined;
  }
  if (node.tag === null && /\{\{\s*[A-Za-z_]/u.test(node.text)) {
    const { at, subject, variable } = locateValue(node, context);
    const message = `${subject} ${variable}: Paddock does not evaluate Jinja, and passes {{ }} on as text. Tag the value with !unsafe to confirm that`;
    context.notify({ level: 'warning', reason: 'template_not_evaluated', at, message });
  }
  return node.text;
}

function readCommand(node: YamlNode, context: ReadContext): string | undefined {
  const text = readLiteral(node, context);
  if (text?.trim() !== '' && !isNull(node)) return text;
  refuse(node, context, 'expected a shell command');
  return undefined;
}

/** Keeps a trailing slash, which selects the contents of a directory. */
export function readPath(node: YamlNode, context: ReadContext): string | undefined {
  const text = readLiteral(node, context);
  if (text === undefined || !(isNull(node) || text === '' || /\p{Cc}|^~[^/]/u.test(text))) return text;
  const rule = 'expected a path such as /srv/app, conf/app or ~/app, without control characters';
  context.report(failure('bad_path', { ...locateValue(node, context), rule }));
  return undefined;
}

function readStepName(node: YamlNode, context: ReadContext): string | undefined {
  const name = readScalar(node, context, 'a name')?.text.trim();
  if (name === settingsStepName) {
    refuse(node, context, 'this is the name of a built-in step; choose another');
    return undefined;
  }
  if (name === undefined || (/^[^\p{Cc}\p{Cs}-][^\p{Cc}\p{Cs}]{0,79}$/u.test(name) && !isNull(node))) return name;
  refuse(node, context, 'a name has 1 to 80 characters on one line, and does not start with a hyphen');
  return undefined;
}

/** As in a play, one string may list several names. */
function readHosts(node: YamlNode, context: ReadContext): StepDefinition['hosts'] | undefined {
  const item: Reader<StepDefinition['hosts']> = (each, own) =>
    readScalar(each, own, 'a group or a node')
      ?.text.split(/[,:]/u)
      .map((name) => ({ name: name.trim(), at: own.locate(each.offset) }));
  return readList(node, context, { example: '[primary, standby]', item })?.flat();
}

/** Returns seconds. */
export function readTimeout(
  node: YamlNode,
  context: ReadContext,
  reason: 'bad_step' | 'bad_setting' = 'bad_step',
): number | undefined {
  const text = readScalar(node, context, 'a time, for example 10m')?.text;
  if (text === undefined) return undefined;
  const seconds = parseTimeout(text);
  if (seconds !== null) return seconds;
  const rule = 'expected 1s to 24h, for example 90s, 10m or 2h';
  context.report(failure(reason, { ...locateValue(node, context), rule }));
  return undefined;
}

function readEnvironment(node: YamlNode, context: ReadContext): StepDefinition['env'] | undefined {
  // The value is not shown, because it may be a password.
  if (node.kind !== 'map' || hasCustomTag(node)) {
    const about = { ...locateValue(node, context), shown: '…' };
    context.report(failure('wrong_type', { ...about, expected: 'a mapping, for example { PGUSER: app }' }));
    return undefined;
  }
  const env: [string, string | SecretSource][] = [];
  for (const [name, { key, value }] of mergedEntries(node, { ...context, keys: 'strict' })) {
    const own = childContext(context, `.${name}`);
    if (!variableNamePattern.test(name)) refuse(key, own, 'a variable name has only letters, digits and _');
    const read = value.kind === 'map' ? readSecretSource(value, own) : readLiteral(value, own);
    if (read !== undefined) env.push([name, read]);
  }
  return Object.fromEntries(env);
}

function readSecretSource(node: YamlNode, context: ReadContext): SecretSource | undefined {
  const example = '{ from_env: DB_PASSWORD } or { from_file: password.txt }';
  const fields = readFields(node, context, { fields: ['from_env', 'from_file'], required: [], example });
  if (fields === undefined) return undefined;
  if (fields.from_file !== undefined && fields.from_env === undefined) {
    const fromFile = readPath(fields.from_file, childContext(context, '.from_file'));
    return fromFile === undefined ? undefined : { fromFile };
  }
  const name = fields.from_env?.kind === 'scalar' && fields.from_file === undefined ? fields.from_env.text : '';
  if (variableNamePattern.test(name)) return { fromEnv: name };
  refuse(node, context, `expected ${example}`);
  return undefined;
}

function refuse(node: YamlNode, context: ReadContext, rule: string): void {
  context.report(failure('bad_step', { ...locateValue(node, context), rule }));
}
