// Turns a request back into its command line, for prompts, retries and the history.

/** A request has further fields, which no line repeats. */
export interface CommandRequest extends Partial<Readonly<Record<RepeatedOption, unknown>>> {
  /** The name of a snapshot. */
  readonly name?: string | undefined;
  /** The arguments of a `disk` command. */
  readonly operands?: readonly string[] | undefined;
  /** Null or empty for the whole lab. */
  readonly scope?: readonly string[] | null | undefined;
  /** Ansible's arguments. */
  readonly args?: readonly string[] | undefined;
}

type CamelCase<Text> = Text extends `${infer First}-${infer Rest}` ? `${First}${Capitalize<CamelCase<Rest>>}` : Text;

/** The option that a flag sets. A flag that starts with `--no-` sets it to false. */
type OptionOf<Flag> = Flag extends '--from'
  ? 'fromLab'
  : Flag extends `--no-${infer Name}`
    ? CamelCase<Name>
    : Flag extends `--${infer Name}`
      ? CamelCase<Name>
      : never;

type RepeatedFlag = (typeof syntaxes)[RepeatableCommand]['flags'][number];
type RepeatedOption = OptionOf<RepeatedFlag>;

// Each takes the flags in the order of the line.
const onNodes = <const Flag extends string>(...flags: Flag[]) => ({ takesNodes: true, flags });
const onLab = <const Flag extends string>(...flags: Flag[]) => ({ takesNodes: false, flags });
const skipping = ['--no-wait', '--no-provision', '--parallel'] as const;
const asRoot = onLab('--yes', '--dry-run', '--user');

/** The commands that Paddock suggests with the user's own options. A test compares them with their specs. */
export const syntaxes = {
  up: onNodes(
    '--yes',
    '--expect-plan',
    '--rollback',
    '--cache',
    '--from',
    '--reset-corrupt-disks',
    '--accept-access',
    '--no-cache',
    ...skipping,
  ),
  provision: onNodes(
    '--yes',
    '--mark-done',
    '--step',
    '--script',
    '--timeout',
    '--sudo',
    '--accept-access',
    '--parallel',
  ),
  reload: onNodes('--yes', '--expect-plan', '--shares', '--accept-access', ...skipping),
  resize: onNodes('--yes', '--expect-plan', '--all', '--restart', '--accept-access', '--parallel'),
  recreate: onNodes(
    '--yes',
    '--dry-run',
    '--expect-plan',
    '--accept-access',
    '--cache',
    '--delete-persistent',
    '--discard-work',
    '--no-cache',
    ...skipping,
  ),
  start: onNodes('--parallel'),
  stop: onNodes('--dry-run', '--force', '--all-labs', '--parallel'),
  restart: onNodes('--parallel'),
  suspend: onNodes('--parallel'),
  resume: onNodes('--keep-clock', '--set-clock', '--no-wait', '--parallel'),
  destroy: onNodes(
    '--yes',
    '--dry-run',
    '--expect-plan',
    '--delete-persistent',
    '--purge',
    '--discard-work',
    '--ignore-manifest',
    '--parallel',
  ),
  purge: onLab('--yes', '--dry-run', '--expect-plan', '--missing', '--discard-work', '--ignore-manifest', '--parallel'),
  'purge --missing': onLab('--yes', '--dry-run', '--discard-work', '--parallel'),
  unprotect: onNodes('--yes', '--disk'),
  'snapshot save': onNodes('--disk-only', '--parallel'),
  'snapshot restore': onNodes(
    '--yes',
    '--dry-run',
    '--disk-only',
    '--keep-clock',
    '--discard-work',
    '--no-wait',
    '--parallel',
  ),
  'snapshot delete': onLab('--yes', '--dry-run', '--parallel'),
  clone: onLab('--snapshot', '--disk-only', '--keep-clock', '--writable-shares', '--parallel'),
  export: onLab('--snapshot', '--omit-retained', '--parallel'),
  import: onLab('--no-start', '--no-internet', '--bridge', '--parallel'),
  'image commit': onLab('--snapshot'),
  'disk restore': onLab('--yes', '--dry-run'),
  'disk import': onLab('--yes', '--dry-run', '--discard-work'),
  'disk delete-snapshot': onLab('--yes', '--dry-run'),
  'disk delete': onLab('--yes', '--dry-run'),
  recover: onNodes('--accept', '--adopt', '--yes', '--dry-run'),
  setup: onLab('--yes', '--dry-run', '--arch', '--all'),
  'hosts install': asRoot,
  'hosts uninstall': asRoot,
  'network connect': asRoot,
  'network disconnect': asRoot,
  'network install': asRoot,
  'network uninstall': asRoot,
};

export type RepeatableCommand = keyof typeof syntaxes;

/** The commands that take `-f` and `--image`. The others work from the state alone. */
const manifestCommands = new Set([
  'validate',
  'plan',
  'up',
  'provision',
  'reload',
  'resize',
  'recreate',
  'inventory',
  'hosts',
  'hosts install',
  'network status',
  'network install',
  'setup',
]);

/** These lines start with one of those commands, but read no manifest. */
const exceptions = new Set(['provision --script', 'hosts uninstall']);

/** Returns the arguments that make this request. `formatCommand` adds the options that select the lab and the manifest. */
export function commandLine(command: RepeatableCommand, request: CommandRequest): readonly string[] {
  const { name, operands = name === undefined ? [] : [name], args = [] } = request;
  const { takesNodes, flags } = syntaxes[command];
  const isWhole = !takesNodes || (command === 'destroy' && request.deletePersistent === true);
  const nodes = isWhole ? [] : (request.scope ?? []);
  const values = command === 'resize' ? { ...request, all: nodes.length === 0 } : request;
  const options = flags.flatMap((flag) => wordsOf(flag, values[optionOf(flag)]));
  return [
    ...command.split(' '),
    ...(operands.length > 0 ? [...operands, ...nodes, ...options] : [...options, ...nodes]),
    ...(args.length > 0 ? ['--', ...args] : []),
  ];
}

export function isRepeatable(command: string): command is RepeatableCommand {
  return Object.hasOwn(syntaxes, command);
}

/** The command line that makes the request without a prompt. */
export function confirmedCommandLine(command: RepeatableCommand, request: CommandRequest): readonly string[] {
  return commandLine(command, { ...request, yes: true });
}

/** The command line that makes the request although it deletes unfetched work. */
export function discardingCommandLine(command: RepeatableCommand, request: CommandRequest): readonly string[] {
  return commandLine(command, { ...request, discardWork: true });
}

/** Removes `--yes`, `--accept-access`, `--discard-work` and `--expect-plan`, which approve only one run. */
export function withoutApproval(request: CommandRequest): CommandRequest {
  return { ...request, yes: false, acceptAccess: false, discardWork: false, expectPlan: null };
}

/** Where `-f` belongs in these arguments: after the command's name. Null if the command takes no manifest. */
export function manifestPosition(words: readonly string[]): number | null {
  if (exceptions.has(words.slice(0, 2).join(' '))) return null;
  return (
    [1, 2].findLast((length) => length <= words.length && manifestCommands.has(words.slice(0, length).join(' '))) ??
    null
  );
}

export function takesManifest(words: readonly string[]): boolean {
  return manifestPosition(words) !== null;
}

function optionOf(flag: RepeatedFlag): RepeatedOption {
  const name = flag === '--from' ? 'fromLab' : flag.replace(/^--(?:no-)?/u, '');
  return name.replaceAll(/-(.)/gu, (_, letter: string) => letter.toUpperCase()) as RepeatedOption;
}

function wordsOf(flag: RepeatedFlag, value: unknown): readonly string[] {
  if (flag.startsWith('--no-')) return value === false ? [flag] : [];
  if (typeof value === 'string' || typeof value === 'number') return [flag, String(value)];
  return value === true ? [flag] : [];
}
