// Reads `vm_provision` and `vm_env`. Each reader returns undefined after reporting an error.
import { failure } from '../errors/result.ts';
import {
  type CopyOptions,
  type HostTerm,
  parseTimeout,
  type SecretSource,
  isBuiltInStep,
  type StepAction,
  type StepDefinition,
  type StepEnvironment,
} from '../provision/model.ts';
import { readExtraVars, readGalaxyArguments, readPlaybookArguments } from './playbook-readers.ts';
import { readArguments, readExclusions, readHosts, readLiteral, readMode, readOwner, refuse } from './step-options.ts';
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
  'args',
  'extra_vars',
  'localhost',
  'galaxy',
  'login',
  'exclude',
  'mode',
  'owner',
  'sudo',
  'become',
  'env',
  'timeout',
  'retries',
  'reboot',
  'rerun',
  'serial',
  'manual',
] as const;
/** The options that only some kinds of step have. */
const restrictedOptions: readonly (readonly [keyof Fields, readonly StepAction['kind'][], string])[] = [
  ['run_on', ['playbook'], 'only a playbook has run_on; use hosts to select nodes'],
  ['inputs', ['playbook'], 'only a playbook has inputs'],
  ['extra_vars', ['playbook'], 'only a playbook has extra_vars; use env to set variables'],
  ['localhost', ['playbook'], 'only a playbook has localhost'],
  ['galaxy', ['playbook'], 'only a playbook has galaxy'],
  ['args', ['run', 'script', 'playbook'], 'only run, script and playbook have args'],
  ['login', ['run', 'script', 'wait'], 'only run, script and wait have login'],
  ['exclude', ['copy'], 'only a copy has exclude'],
  ['mode', ['copy'], 'only a copy has mode'],
  ['owner', ['copy'], 'only a copy has owner; use sudo to run a step as root'],
];
const stepExample = '{ name: packages, run: apt-get update, sudo: true }';
/** A block's name is only a comment. */
const blockFields = ['steps', 'name', 'hosts', 'sudo', 'become', 'login', 'env', 'serial'] as const;
const blockExample = `{ hosts: workers, serial: true, steps: [${stepExample}] }`;
const defaultTimeoutSeconds = { wait: 300, other: 3600 } as const;
export const retryRange = { min: 0, max: 100, example: '3' } as const;
export const rerunChoices = ['never', 'changed', 'always'] as const;
const variableNamePattern = /^[A-Za-z_]\w*$/u;

type Fields = Partial<Record<(typeof kinds)[number] | (typeof options)[number], YamlNode>>;
type Reader<T> = (node: YamlNode, context: ReadContext) => T | undefined;

/** The options of a block, which are the defaults of its steps. */
interface Block {
  readonly hosts?: readonly HostTerm[] | undefined;
  readonly sudo?: boolean | undefined;
  readonly login?: boolean | undefined;
  readonly env?: StepEnvironment | undefined;
  readonly serial?: boolean | undefined;
}

/** Replaces each block with its steps. */
export function readSteps(node: YamlNode, context: ReadContext): readonly StepDefinition[] | undefined {
  const names = new Set<string>();
  const readUnique = (each: YamlNode, itemContext: ReadContext, block: Block): StepDefinition | undefined => {
    const step = readStep(each, itemContext, block);
    if (step === undefined) return undefined;
    if (names.has(step.name)) {
      refuse(each, itemContext, `another step is named ${step.name}; rename one`);
      return undefined;
    }
    names.add(step.name);
    return step;
  };
  const item: Reader<StepDefinition | readonly StepDefinition[]> = (each, itemContext) =>
    isBlock(each, itemContext) ? readBlock(each, itemContext, readUnique) : readUnique(each, itemContext, {});
  return readList(node, context, { example: `[${stepExample}]`, item })?.flat();
}

function isBlock(node: YamlNode, { locate }: ReadContext): boolean {
  // `readFields` reports the invalid keys.
  return node.kind === 'map' && mergedEntries(node, { locate, report: () => undefined, keys: 'strict' }).has('steps');
}

function readBlock(
  node: YamlNode,
  context: ReadContext,
  readMember: (node: YamlNode, context: ReadContext, block: Block) => StepDefinition | undefined,
): readonly StepDefinition[] | undefined {
  const fields = readFields(node, context, { fields: blockFields, required: ['steps'], example: blockExample });
  if (fields?.steps === undefined) return undefined;
  const read = <T>(field: (typeof blockFields)[number], reader: Reader<T>): T | undefined =>
    fields[field] && reader(fields[field], childContext(context, `.${field}`));
  const block = {
    hosts: read('hosts', readHosts),
    sudo: readSudo(node, context, [read('sudo', readBoolean), read('become', readBoolean)]),
    login: read('login', readBoolean),
    env: read('env', readEnvironment),
    serial: read('serial', readBoolean),
  };
  const item: Reader<StepDefinition> = (each, itemContext) => {
    if (!isBlock(each, itemContext)) return readMember(each, itemContext, block);
    refuse(each, itemContext, 'a block cannot contain a block; move its steps into the outer block');
    return undefined;
  };
  const steps = read('steps', (value, own) => readList(value, own, { example: `[${stepExample}]`, item }));
  const [first, second] = steps ?? [];
  if (block.serial !== true || first === undefined || second === undefined) return steps;
  return steps?.map((step) => ({ ...step, serialBlock: first.name }));
}

function readSudo(
  node: YamlNode,
  context: ReadContext,
  [sudo, become]: readonly (boolean | undefined)[],
): boolean | undefined {
  if (sudo !== undefined && become !== undefined && sudo !== become)
    refuse(node, context, 'sudo and become are the same option, but their values differ; remove one');
  return sudo ?? become;
}

function readStep(node: YamlNode, outer: ReadContext, block: Block): StepDefinition | undefined {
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
  const args = read('args', fields.playbook === undefined ? readArguments : readPlaybookArguments);
  const sudo = readSudo(node, context, [read('sudo', readBoolean), read('become', readBoolean)]) ?? block.sudo;
  const isCopy = action?.kind === 'copy';
  const login = read('login', readBoolean) ?? (!isCopy && action?.kind !== 'playbook' && block.login);
  const serial = read('serial', readBoolean) ?? block.serial;
  if (block.serial === true && serial === false)
    refuse(node, context, 'all steps of a serial block are serial; move this step out of the block');
  const step = {
    hosts: read('hosts', readHosts) ?? block.hosts ?? [{ name: 'all', operator: '' as const, at }],
    sudo: sudo ?? (isCopy && (isSystemPath(action.to) || action.owner !== undefined)),
    // A copy reads no variables.
    env: { ...(!isCopy && block.env), ...read('env', readEnvironment) },
    timeoutSeconds: read('timeout', readTimeout) ?? defaultTimeoutSeconds[action?.kind === 'wait' ? 'wait' : 'other'],
    retries: read('retries', (value, own) => readInteger(value, own, retryRange)) ?? 0,
    reboot: read('reboot', readBoolean) ?? false,
    rerun: read('rerun', (value, own) => readChoice(value, own, rerunChoices)) ?? 'never',
    ...(inputs !== undefined && { inputs }),
    ...(args !== undefined && args.length > 0 && { args }),
    ...(login === true && { login: true as const }),
    ...(serial === true && { serial: true as const }),
    ...(read('manual', readBoolean) === true && { manual: true as const }),
  };
  if (step.manual === true && step.rerun !== 'never')
    refuse(node, context, 'a manual step runs only with provision --step; remove rerun or manual');
  return errors.count > 0 || name === undefined || action === undefined ? undefined : { name, action, ...step, at };
}

/** A copy to such a path needs root. */
export function isSystemPath(path: string): boolean {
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
  for (const [option, allowedKinds, rule] of restrictedOptions) {
    if (fields[option] === undefined || allowedKinds.includes(kind)) continue;
    refuse(node, context, rule);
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
    return to === undefined ? undefined : { kind: 'copy', path, to, ...readCopyOptions(fields, context) };
  }
  if (kind === 'script') return { kind, path };
  return readPlaybook(path, fields, context);
}

function readPlaybook(path: string, fields: Fields, context: ReadContext): StepAction {
  const chosen = fields.run_on && readChoice(fields.run_on, childContext(context, '.run_on'), ['host', 'control']);
  const runOn = chosen ?? 'host';
  const extraVars = fields.extra_vars && readExtraVars(fields.extra_vars, childContext(context, '.extra_vars'), runOn);
  const localhost = fields.localhost && readBoolean(fields.localhost, childContext(context, '.localhost'));
  const galaxy = fields.galaxy && readGalaxyArguments(fields.galaxy, childContext(context, '.galaxy'));
  return {
    kind: 'playbook',
    path,
    runOn,
    ...(extraVars && { extraVars }),
    ...(localhost === false && { skipsLocalhost: true }),
    ...(galaxy && { galaxy }),
  };
}

function readCopyOptions(fields: Fields, context: ReadContext): CopyOptions {
  const exclude = fields.exclude && readExclusions(fields.exclude, childContext(context, '.exclude'));
  const fileMode = fields.mode && readMode(fields.mode, childContext(context, '.mode'));
  const owner = fields.owner && readOwner(fields.owner, childContext(context, '.owner'));
  return {
    ...(exclude !== undefined && exclude.length > 0 && { exclude }),
    ...(fileMode !== undefined && { fileMode }),
    ...(owner !== undefined && { owner }),
  };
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
  if (name !== undefined && isBuiltInStep(name)) {
    refuse(node, context, 'this is the name of a built-in step; choose another');
    return undefined;
  }
  if (name === undefined || (/^[^\p{Cc}\p{Cs}-][^\p{Cc}\p{Cs}]{0,79}$/u.test(name) && !isNull(node))) return name;
  refuse(node, context, 'a name has 1 to 80 characters on one line, and does not start with a hyphen');
  return undefined;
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

export function readEnvironment(node: YamlNode, context: ReadContext): StepEnvironment | undefined {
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
    if (typeof read === 'string' && value.tag === null && expectsExpansion(name, read)) {
      const { at, subject, variable } = locateValue(value, own);
      const message = `${subject} ${variable}: $ is not expanded, so the step gets this text as it is. Extend ${name} in the step's command, or in a profile with login: true`;
      own.notify({ level: 'warning', reason: 'variable_not_expanded', at, message });
    }
  }
  return Object.fromEntries(env);
}

/** Other values may contain a literal `$`, as passwords do. */
function expectsExpansion(name: string, text: string): boolean {
  return [...text.matchAll(/\$\{?([A-Za-z_]\w*)/gu)].some(([, used]) => used === name || name.endsWith('PATH'));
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
