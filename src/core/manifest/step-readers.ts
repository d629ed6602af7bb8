// The value type of `vm_provision`: steps, and blocks of steps.
import {
  type HostTerm,
  isBuiltInStep,
  type StepAction,
  type StepDefinition,
  type StepEnvironment,
} from '../provision/model.ts';
import { extraVars, galaxyArguments, playbookArguments } from './playbook-readers.ts';
import {
  command,
  environment,
  exclusions,
  fileMode,
  hosts,
  literal,
  owner,
  path,
  refuse,
  shellArguments,
  timeout,
} from './step-options.ts';
import { boolean, choice, flag, integer, scalar } from './value-readers.ts';
import {
  type Fields,
  type Input,
  invalid,
  type Invalid,
  oneOrMany,
  readList,
  unlessEmpty,
  unreadMapping,
  ValueType,
  withoutUnset,
} from './value-type.ts';
import { isNull, mergedEntries } from './yaml-tree.ts';

const stepName = scalar('a name', literal.schema).refine((written, input) => {
  const name = written.trim();
  if (isBuiltInStep(name)) return refuse(input, 'this is the name of a built-in step; choose another');
  if (/^[^\p{Cc}\p{Cs}-][^\p{Cc}\p{Cs}]{0,79}$/u.test(name) && !isNull(input.node)) return name;
  return refuse(input, 'a name has 1 to 80 characters on one line, and does not start with a hyphen');
});

const stepFields = {
  name: stepName.required('unique; identifies the step'),
  hosts: hosts.optional('groups or nodes, also with :! and :&; default all'),
  run: command.optional('shell commands'),
  script: path.optional('script file, relative to the manifest'),
  copy: path.optional('file or directory; a trailing slash copies the contents'),
  to: path.optional('destination of copy'),
  wait: command.optional('shell command to repeat until it succeeds'),
  playbook: path.optional('Ansible playbook, relative to the manifest'),
  run_on: choice(['host', 'control']).optional('where the playbook runs; default host'),
  inputs: path
    .list({ example: '[roles, files]' })
    .optional('files and directories that the playbook reads, for up --cache'),
  args: shellArguments.optional('arguments of run, script or ansible-playbook: a list, or shell words in one string'),
  extra_vars: extraVars('host').optional('variables for the playbook, passed as --extra-vars'),
  localhost: boolean.optional("also run the playbook's plays for localhost; default true"),
  galaxy: galaxyArguments.optional('arguments of ansible-galaxy, which runs before the playbook'),
  login: boolean.optional('run in a Bash login shell; default false'),
  exclude: exclusions.optional('files that copy leaves out, as in .gitignore'),
  mode: fileMode.optional('octal mode of the copied files'),
  owner: owner.optional('user or user:group of the copied files'),
  sudo: boolean.optional(),
  become: boolean.optional('another name for sudo'),
  env: environment.optional(),
  timeout: timeout('bad_step').optional('such as 90s or 10m; default 1h, or 5m for wait'),
  retries: integer({ min: 0, max: 100, example: '3' }).optional(),
  reboot: boolean.optional('reboot after success; default false'),
  rerun: choice(['never', 'changed', 'always']).optional('default never'),
  serial: boolean.optional('run on one node at a time, in manifest order; default false'),
  manual: flag.optional('run only with provision --step; default false'),
};

type StepFields = Fields<typeof stepFields>;

const kinds = ['run', 'script', 'copy', 'wait', 'playbook'] as const;

/** The options that only some kinds of step have. */
const restrictedOptions: readonly (readonly [keyof typeof stepFields, readonly StepAction['kind'][], string])[] = [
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

const defaultTimeoutSeconds = { wait: 300, other: 3600 } as const;
const stepExample = '{ name: packages, run: apt-get update, sudo: true }';
const stepListRules = { example: `[${stepExample}]` };
const stepMapping = unreadMapping({ fields: stepFields, example: stepExample, listFirst: kinds });

/** `readBlock` reads `steps` with the block's defaults, and never reads `name`. */
const blockFields = {
  steps: stepMapping.list(stepListRules).required('steps that take the other options of this block as their defaults'),
  hosts: stepFields.hosts,
  sudo: stepFields.sudo,
  become: stepFields.become,
  login: stepFields.login,
  env: stepFields.env,
  name: literal.optional('only a comment'),
  serial: boolean.optional('each node finishes all steps before the next node begins; default false'),
};

const blockExample = `{ hosts: workers, serial: true, steps: [${stepExample}] }`;
const blockMapping = unreadMapping({ fields: blockFields, example: blockExample, listFirst: ['steps', 'name'] });

/** The options of a block, which are the defaults of its steps. */
interface Block {
  readonly hosts?: readonly HostTerm[] | undefined;
  readonly sudo?: boolean | undefined;
  readonly login?: boolean | undefined;
  readonly env?: StepEnvironment | undefined;
  readonly serial?: boolean | undefined;
}

/** Replaces each block with its steps. */
export const steps = new ValueType<readonly StepDefinition[]>(
  () => oneOrMany(stepMapping.schema().or(blockMapping.schema())),
  (input) => {
    const names = new Set<string>();
    const readItem = (item: Input): StepDefinition | readonly StepDefinition[] | Invalid =>
      isBlock(item) ? readBlock(item, names) : readStep(item, {}, names);
    const items = readList(input, readItem, stepListRules);
    return items === invalid ? invalid : items.flat();
  },
);

function isBlock({ node, context: { locate } }: Input): boolean {
  // The mapping's reader reports the invalid keys.
  return node.kind === 'map' && mergedEntries(node, { locate, report: () => undefined, keys: 'strict' }).has('steps');
}

function readBlock(input: Input, names: Set<string>): readonly StepDefinition[] | Invalid {
  const fields = blockMapping.read(input);
  if (fields === invalid) return invalid;
  const block = {
    hosts: fields.get('hosts'),
    sudo: mergeSudo(fields.input, fields.get('sudo'), fields.get('become')),
    login: fields.get('login'),
    env: fields.get('env'),
    serial: fields.get('serial'),
  };
  const readMember = (item: Input): StepDefinition | Invalid =>
    isBlock(item)
      ? refuse(item, 'a block cannot contain a block; move its steps into the outer block')
      : readStep(item, block, names);
  const members = readList(fields.inputOf('steps'), readMember, stepListRules);
  if (members === invalid) return invalid;
  const [first, second] = members;
  if (block.serial !== true || first === undefined || second === undefined) return members;
  return members.map((step) => ({ ...step, serialBlock: first.name }));
}

function mergeSudo(input: Input, sudo: boolean | undefined, become: boolean | undefined): boolean | undefined {
  if (sudo !== undefined && become !== undefined && sudo !== become)
    refuse(input, 'sudo and become are the same option, but their values differ; remove one');
  return sudo ?? become;
}

/** Adds the step's name to `names`, the names of the earlier steps. */
function readStep(input: Input, block: Block, names: Set<string>): StepDefinition | Invalid {
  const fields = stepMapping.read(input);
  if (fields === invalid) return invalid;
  const at = input.at;
  const name = fields.get('name');
  const action = readAction(fields);
  const inputs = fields.get('inputs');
  const args = fields.get('args', (fields.has('playbook') ? playbookArguments : shellArguments).read);
  const sudo = mergeSudo(fields.input, fields.get('sudo'), fields.get('become')) ?? block.sudo;
  const isCopy = action?.kind === 'copy';
  const login = fields.get('login') ?? (!isCopy && action?.kind !== 'playbook' && block.login);
  const serial = fields.get('serial') ?? block.serial;
  if (block.serial === true && serial === false)
    refuse(fields.input, 'all steps of a serial block are serial; move this step out of the block');
  const options = withoutUnset({
    hosts: fields.get('hosts') ?? block.hosts ?? [{ name: 'all', operator: '' as const, at }],
    sudo: sudo ?? (isCopy && (isSystemPath(action.to) || action.owner !== undefined)),
    // A copy reads no variables.
    env: { ...(!isCopy && block.env), ...fields.get('env') },
    timeoutSeconds: fields.get('timeout') ?? defaultTimeoutSeconds[action?.kind === 'wait' ? 'wait' : 'other'],
    retries: fields.get('retries') ?? 0,
    reboot: fields.get('reboot') ?? false,
    rerun: fields.get('rerun') ?? 'never',
    inputs,
    args: unlessEmpty(args),
    login: login || undefined,
    serial: serial || undefined,
    manual: fields.get('manual'),
  });
  if (options.manual && options.rerun !== 'never')
    refuse(fields.input, 'a manual step runs only with provision --step; remove rerun or manual');
  if (fields.hasErrors || name === undefined || action === undefined) return invalid;
  if (names.has(name)) return refuse(input, `another step is named ${name}; rename one`);
  names.add(name);
  return { name, action, ...options, at };
}

/** A copy to such a path needs root. */
export function isSystemPath(path: string): boolean {
  return path.startsWith('/') && !/^\/(?:home|tmp)(?:\/|$)/u.test(path);
}

/** Returns undefined after reporting an error. */
function readAction(fields: StepFields): StepAction | undefined {
  const kind = readKind(fields);
  if (kind === invalid) return undefined;
  const value = fields.get(kind);
  if (value === undefined) return undefined;
  switch (kind) {
    case 'run':
    case 'wait':
      return { kind, command: value };
    case 'script':
      return { kind, path: value };
    case 'copy':
      return readCopy(value, fields);
    case 'playbook':
      return readPlaybook(value, fields);
  }
}

function readKind(fields: StepFields): StepAction['kind'] | Invalid {
  const [kind, ...others] = kinds.filter((each) => fields.has(each));
  if (kind === undefined || others.length > 0)
    return refuse(fields.input, `a step needs exactly one of ${kinds.join(', ')}`);
  if ((kind === 'copy') !== fields.has('to'))
    return refuse(fields.input, 'copy and to belong together, for example { copy: conf/, to: /etc/app }');
  for (const [option, allowedKinds, rule] of restrictedOptions)
    if (fields.has(option) && !allowedKinds.includes(kind)) return refuse(fields.input, rule);
  return kind;
}

function readCopy(source: string, fields: StepFields): StepAction | undefined {
  const to = fields.get('to');
  if (to === undefined) return undefined;
  const exclude = unlessEmpty(fields.get('exclude'));
  const options = withoutUnset({ exclude, fileMode: fields.get('mode'), owner: fields.get('owner') });
  return { kind: 'copy', path: source, to, ...options };
}

function readPlaybook(playbook: string, fields: StepFields): StepAction {
  const runOn = fields.get('run_on') ?? 'host';
  const options = withoutUnset({
    extraVars: fields.get('extra_vars', extraVars(runOn).read),
    skipsLocalhost: fields.get('localhost') === false || undefined,
    galaxy: fields.get('galaxy'),
  });
  return { kind: 'playbook', path: playbook, runOn, ...options };
}
