// Turns a request back into its command line, for prompts, retries and the history.
import type { NextCommand } from './errors/classes.ts';
import type { CommandArguments, CommandOption } from './state/model.ts';

/** The options of a request, under the names that the operations and the engine use. */
export type RequestOptions = {
  readonly [Name in keyof typeof flags]?: OptionValue | undefined;
} & {
  readonly parallel?: number | undefined;
  readonly provision?: boolean | undefined;
  readonly wait?: boolean | 'ready' | 'running' | undefined;
};

/** `true` is a switch. Only the engine uses a list, for the disks of `deletePersistent`, and no option expresses that. */
type OptionValue = boolean | string | null | readonly string[];

export type CommandRequest = RequestOptions & {
  /** The name of a snapshot. */
  readonly name?: string | undefined;
  /** The arguments of a `disk` command. */
  readonly operands?: readonly string[] | undefined;
  /** Null or empty for the whole lab. */
  readonly scope?: readonly string[] | null | undefined;
  /** Ansible's arguments. */
  readonly args?: readonly string[] | undefined;
};

const flags = {
  accept: '--accept',
  adopt: '--adopt',
  yes: '--yes',
  dryRun: '--dry-run',
  expectPlan: '--expect-plan',
  all: '--all',
  force: '--force',
  restart: '--restart',
  rollback: '--rollback',
  cache: '--cache',
  fromLab: '--from',
  shares: '--shares',
  deletePersistent: '--delete-persistent',
  ignoreManifest: '--ignore-manifest',
  resetCorruptDisks: '--reset-corrupt-disks',
  diskOnly: '--disk-only',
  keepClock: '--keep-clock',
  setClock: '--set-clock',
  markDone: '--mark-done',
  step: '--step',
  disk: '--disk',
  arch: '--arch',
  user: '--user',
} as const;

/** The stored options, in the order in which the state lists them. */
const storedOptions: Record<'nodes' | 'snapshot', readonly CommandOption[]> = {
  nodes: [
    '--force',
    '--delete-persistent',
    '--restart',
    '--shares',
    '--rollback',
    '--no-provision',
    '--no-wait',
    '--keep-clock',
    '--set-clock',
  ],
  snapshot: ['--keep-clock', '--disk-only', '--no-wait'],
};

/** Returns the arguments that make this request. `formatCommand` adds the options that select the lab and the manifest. */
export function commandLine(command: string, asked: CommandRequest): NextCommand {
  const request = acceptedBy(command, asked);
  const { name, operands = name === undefined ? [] : [name], scope, args = [] } = request;
  const options = optionsOf(request);
  const nodes = scope ?? [];
  return [
    ...command.split(' '),
    ...(operands.length > 0 ? [...operands, ...nodes, ...options] : [...options, ...nodes]),
    ...(args.length > 0 ? ['--', ...args] : []),
  ];
}

/** The command line that makes the request without a prompt. */
export function confirmedCommandLine(command: string, request: CommandRequest): NextCommand {
  return commandLine(command, { ...request, yes: true });
}

/** Removes `--yes` and `--expect-plan`, which approve only one run. */
export function withoutApproval(request: CommandRequest): CommandRequest {
  return { ...request, yes: false, expectPlan: null };
}

/** The part of a request that is stored with its operation. */
export function storedArguments(request: CommandRequest): CommandArguments {
  const { name, scope = null } = request;
  const given = optionsOf(request);
  const options = storedOptions[name === undefined ? 'nodes' : 'snapshot'].filter((option) => given.includes(option));
  return { whole: scope === null, options, ...(name !== undefined && { snapshot: name }) };
}

/** The inverse of `storedArguments`, for the options. */
export function readStoredOptions(stored: readonly string[]): RequestOptions {
  const given = Object.entries(flags).filter(([, flag]) => stored.includes(flag));
  return {
    ...Object.fromEntries(given.map(([name]) => [name, true])),
    wait: !stored.includes('--no-wait'),
    provision: !stored.includes('--no-provision'),
  };
}

function acceptedBy(command: string, request: CommandRequest): CommandRequest {
  switch (command) {
    case 'purge':
      return { ...request, force: false, deletePersistent: false, scope: null };
    case 'destroy':
      // The cache destroys unusable copies by force, for which `destroy` has no option.
      return { ...request, force: false, scope: request.deletePersistent === true ? null : request.scope };
    case 'resize':
      return { ...request, all: (request.scope ?? []).length === 0 };
    default:
      return request;
  }
}

function optionsOf(request: RequestOptions): readonly string[] {
  const options: string[] = [];
  for (const name of Object.keys(flags) as (keyof typeof flags)[]) {
    const value = request[name];
    if (value === true) options.push(flags[name]);
    else if (typeof value === 'string') options.push(flags[name], value);
  }
  if (request.cache === false) options.push('--no-cache');
  if (request.wait === false || request.wait === 'running') options.push('--no-wait');
  if (request.provision === false) options.push('--no-provision');
  if (request.parallel !== undefined) options.push('--parallel', String(request.parallel));
  return options;
}
