// Options and arguments that several commands share.
import { isAbsolute, resolve } from 'node:path';
import { fail, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import type { ManifestLocation } from '../core/manifest/loaded.ts';
import { parseTimeout } from '../core/provision/model.ts';
import type { ArgumentSpec, Command, Invocation, OptionSpec } from './command.ts';

export interface ChangeOptions {
  readonly nodes: readonly string[] | null;
  readonly parallel: number | undefined;
  readonly yes: boolean;
  readonly wait: boolean;
  readonly expectPlan: string | null;
}

export const globalOptions: readonly OptionSpec[] = [
  { flags: '--json', description: 'Print the result as JSON' },
  { flags: '--yaml', description: 'Print the result as YAML' },
  { flags: '-v, --verbose', description: 'Print detailed progress, and every finding and note' },
  {
    flags: '--lab <lab>',
    description: "Lab name, or . for the project's main lab (default: $PADDOCK_LAB or .)",
  },
  {
    flags: '--remote <server>',
    description: "Server: [USER@]HOST[:PORT] or none (default: $PADDOCK_REMOTE or the lab's server)",
  },
  {
    flags: '--home <directory>',
    description: 'Lab directory, in place of a name (default: $PADDOCK_HOME)',
  },
];

export const helpOption: OptionSpec = { flags: '-h, --help', description: 'Show help' };

export const fileOption: OptionSpec = {
  flags: '-f, --file <path>',
  description: 'Manifest, or - for stdin (default: ./paddock.yml)',
};

export const imageOption: OptionSpec = {
  flags: '--image <image>',
  description: 'Replace the default vm_image (default: $PADDOCK_IMAGE)',
};

export const expectPlanOption: OptionSpec = {
  flags: '--expect-plan <hash>',
  description: 'Fail unless the plan has this hash',
};

export const noWaitOption: OptionSpec = {
  flags: '--no-wait',
  description: 'Return when the VMs are running, without waiting for SSH',
};

export const yesOption: OptionSpec = { flags: '-y, --yes', description: 'Skip the confirmation prompt' };

/** Lets scripts pass `--yes` to a command that never asks. It authorizes nothing. */
export const ignoredYesOption: OptionSpec = {
  flags: '-y, --yes',
  description: 'Never prompt; this command needs no confirmation',
};

export function hasYesOption({ options }: Pick<Command, 'options'>): boolean {
  return options.some(({ flags }) => flags === yesOption.flags);
}

export const parallelOption: OptionSpec = {
  flags: '--parallel <count>',
  description: 'Maximum number of nodes at a time (default: 32)',
};

/** For commands that run steps on several nodes. */
export const stepParallelOption: OptionSpec = {
  ...parallelOption,
  description: 'Maximum number of nodes at a time (default: depends on the host)',
};

export const nodesArgument: ArgumentSpec = {
  name: 'node',
  required: false,
  variadic: true,
  description: 'Node or group names (default: all nodes)',
};

export const nodeArgument: ArgumentSpec = {
  name: 'node',
  required: true,
  variadic: false,
  description: 'Node name',
};

/** Returns the value of an option, or null if the option was not given. */
export function textOption({ options }: Pick<Invocation, 'options'>, name: string): string | null {
  const value = options[name];
  return typeof value === 'string' ? value : null;
}

export function flag({ options }: Pick<Invocation, 'options'>, name: string): boolean {
  return options[name] === true;
}

/** Returns the values of a repeatable option. */
export function listOption({ options }: Pick<Invocation, 'options'>, name: string): readonly string[] {
  const value = options[name];
  return typeof value === 'object' ? value : [];
}

export function parallelLimit(invocation: Invocation): Result<number | undefined> {
  const count = textOption(invocation, 'parallel');
  if (count === null) return ok(undefined);
  if (/^[1-9]\d{0,3}$/.test(count)) return ok(Number(count));
  return usageError(`--parallel ${count}: expected a whole number from 1 to 9999`);
}

/** Reads `--timeout` in seconds. Null if the option is absent. */
export function timeoutOption(invocation: Invocation): Result<number | null> {
  const text = textOption(invocation, 'timeout');
  const seconds = text === null ? null : parseTimeout(text);
  if (text === null || seconds !== null) return ok(seconds);
  return usageError(`--timeout ${text}: expected 1s to 24h, for example 90s, 10m or 2h`);
}

/** Returns the node names on the command line, or null for all nodes. */
export function selectedNodes({ arguments: names }: Pick<Invocation, 'arguments'>): readonly string[] | null {
  return names.length === 0 ? null : names;
}

/** Reads the arguments and options that the commands which change nodes share. Absent options have their defaults. */
export function changeRequest(invocation: Invocation): Result<ChangeOptions> {
  const parallel = parallelLimit(invocation);
  if (!parallel.ok) return parallel;
  return ok({
    nodes: selectedNodes(invocation),
    parallel: parallel.value,
    yes: flag(invocation, 'yes'),
    wait: invocation.options['wait'] !== false,
    expectPlan: textOption(invocation, 'expectPlan'),
  });
}

export function manifestLocation(invocation: Invocation): ManifestLocation {
  return { file: textOption(invocation, 'file'), cwd: invocation.cwd };
}

/** Makes a path argument absolute. A relative path fails if the working directory has been deleted. */
export function resolvePath({ cwd }: Invocation, path: string): Result<string> {
  if (cwd === null && !isAbsolute(path)) return fail(failure('working_directory_gone', { wanted: path }));
  return ok(resolve(cwd ?? '/', path));
}

/** Reads `--arch`, which also accepts the names that `uname -m` prints. Null if the option is absent. */
export function requestedArch(invocation: Invocation): Result<'amd64' | 'arm64' | null> {
  const text = textOption(invocation, 'arch') ?? null;
  if (text === null) return ok(null);
  if (text === 'amd64' || text === 'x86_64') return ok('amd64');
  if (text === 'arm64' || text === 'aarch64') return ok('arm64');
  return usageError(`--arch ${JSON.stringify(text)}: expected amd64 or arm64`);
}
