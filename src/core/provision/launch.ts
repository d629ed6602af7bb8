// The protocol of run-step.sh, and the shell text that launches each kind of step in a guest.
import type { NodeName } from '../base/primitives.ts';
import { findFullMountPoint } from '../guest/commands.ts';
import { interpreterOf, selectsInterpreter } from '../guest/interpreter.ts';
import type { LoadedAction, Provisioning, ShellOptions, StepArguments, Variables } from './model.ts';
import { quote } from './quote.ts';

/** How an attempt ended. run-step.sh describes the kinds. */
export type StepEnd = (
  | { readonly kind: 'exit'; readonly status: number }
  | { readonly kind: 'earlier'; readonly id: string }
  | { readonly kind: 'late' | 'cancelled' | 'absent' | 'unknown' }
) & {
  /** After a failure: the file system that holds the step's files, if it is full. */
  readonly fullMountPoint?: string;
};

export interface StepLaunch {
  /** Shell text on one line. It finds the payload in the file `$1`. */
  readonly command: string;
  readonly variables: Variables;
  /** `settings` stands for the bundled script that applies guest settings. */
  readonly payload: Uint8Array | 'settings';
  readonly sudo: boolean;
  /** Runs `command` in a Bash login shell, in which `$0` is also the payload. */
  readonly login?: true;
  readonly timeoutSeconds: number;
  /** Identifies the step in the guest. */
  readonly key: string;
  /** The state has no result for the step, so the guest must not have run it either. */
  readonly isFirst: boolean;
  readonly hasSecrets: boolean;
}

/**
 * The lines that precede the payload on stdin. The launch text needs the guest's programs, so the step's `PATH` waits in
 * `$paddock_path` until the user's code starts.
 */
export function renderStepInput(launch: StepLaunch, payloadBytes: number): string {
  const { timeoutSeconds, key, isFirst, hasSecrets } = launch;
  const header = [timeoutSeconds, payloadBytes, key, isFirst ? 'first' : 'again', hasSecrets ? 'secret' : 'public'];
  const assignments = Object.entries(launch.variables).map(
    ([name, value]) => `${name === 'PATH' ? 'paddock_path' : `export ${name}`}=${quote(value)}; `,
  );
  const text = `${assignments.join('')}${launch.command}`;
  return `${header.join(' ')}\n${launch.login === true ? inLoginShell(text) : text}\n`;
}

/**
 * The profiles run before `text`, so they cannot override its variables or its directory. The text holds secrets, so it
 * is not an argument. The subshell keeps `exit` from running ~/.bash_logout, which can change the status.
 */
function inLoginShell(text: string): string {
  const start =
    'builtin cd "$PADDOCK_PWD" || exit; set -- "$0" "$PADDOCK_NEWLINE" "$PADDOCK_LAUNCH"; unset PADDOCK_PWD PADDOCK_NEWLINE PADDOCK_LAUNCH; (eval "$3")';
  return `export PADDOCK_PWD="$PWD" PADDOCK_NEWLINE="$2" PADDOCK_LAUNCH=${quote(text)}; exec bash -l -c ${quote(start)} "$1"`;
}

/** Null if the session ended without an outcome. A start-up file can leave an unfinished line before it. */
export function parseStepEnd(stderr: string): StepEnd | null {
  const [, kind, value = ''] = /paddock-step: (\w+)(?: ([\da-f-]+))?$/mu.exec(stderr) ?? [];
  const fullMountPoint = findFullMountPoint(stderr);
  const disk = fullMountPoint === null ? {} : { fullMountPoint };
  if (kind === 'exit') return { kind, status: Number(value), ...disk };
  if (kind === 'earlier') return { kind, id: value };
  return kind === 'late' || kind === 'cancelled' || kind === 'absent' || kind === 'unknown' ? { kind, ...disk } : null;
}

/**
 * The payload is `script`. It is made executable, because a script may run itself again. A login shell reads a script
 * without `#!` itself, so the functions of the profiles are available.
 */
export function executeCommand(script: Uint8Array | string, { args, login }: ShellOptions = {}): string {
  const start =
    login === true && !selectsInterpreter(script) ? sourcePayload(args) : runPayload(interpreterOf(script), args);
  return `chmod 700 "$1" || exit; ${start}`;
}

const applyStepPath = '[ -z "${paddock_path+set}" ] || export PATH="$paddock_path"';

/** The step's `PATH` can select a Bash, but need not contain one. */
const findBash =
  'paddock_bash=bash; [ -z "${paddock_path+set}" ] || paddock_bash=$(PATH=$paddock_path:$PATH; command -v bash || echo bash)';

function runPayload(interpreter: readonly string[] | 'bash', args?: StepArguments): string {
  const program = interpreter === 'bash' ? '"$paddock_bash" -e' : interpreter.map(quote).join(' ');
  const prepare = interpreter === 'bash' ? `${findBash}; ${applyStepPath}` : applyStepPath;
  if (args === undefined) return `${prepare}; exec ${program} "$1"`;
  return `${prepare}; paddock_file=$1; ${setArguments(args)}; exec ${program} "$paddock_file" "$@"`;
}

/** Only for a login shell. */
function sourcePayload(args: StepArguments = []): string {
  return `${applyStepPath}; ${setArguments(args)}; . "$0"`;
}

function setArguments(args: StepArguments): string {
  if (typeof args !== 'string') return ['set --', ...args.map(quote)].join(' ');
  // The words must not see the parameters of the launch, which hold secrets.
  return `eval ${quote(`set --; set -- ${args}`)} || exit`;
}

type ShellAction = Extract<LoadedAction, { readonly kind: 'run' | 'wait' }>;

/** The guest reads the launch text one byte at a time. */
const maxInlineCharacters = 1024;

/** A short command travels in the launch text, which saves the guest the programs that receive a payload. */
export function shellStep(
  action: ShellAction,
  options: ShellOptions = {},
): { readonly command: string; readonly payload: string } {
  const text = `${action.command}\n`;
  const command = shellStepCommand(action, options);
  if (text.length > maxInlineCharacters) return { command, payload: text };
  return { command: `printf %s ${quote(text)} >"$1" || exit; ${command}`, payload: '' };
}

function shellStepCommand({ kind, command }: ShellAction, options: ShellOptions): string {
  const { args, login } = options;
  if (kind === 'run' && command.startsWith('#!')) return executeCommand(command, options);
  const once = login === true ? `set -e; ${sourcePayload(args)}` : runPayload('bash', args);
  return kind === 'wait' ? repeatUntilSuccess(`(${once})`) : once;
}

/**
 * Prints the output of the command, then its status. The status marks the end, because a background job can hold the
 * pipe open. The job's further output is discarded. BusyBox sed reads one line ahead.
 */
function tryOnce(command: string): string {
  return (
    `{ ${command} 2>&1; echo "paddock-status:$?$2"; } | ` +
    `{ sed '/paddock-status:[0-9][0-9]*$/q'; exec 3<&0 >/dev/null 2>&1; cat <&3 & }`
  );
}

/** Does not print the same failure twice in a row. */
function repeatUntilSuccess(command: string): string {
  return [
    'before=',
    `while :; do now=$(${tryOnce(command)})`,
    'said=${now%paddock-status:*}',
    `[ "$now" = "$before" ] || [ -z "$said" ] || printf '%s\\n' "\${said%"$2"}"`,
    'case $now in *paddock-status:0) exit 0 ;; esac',
    'before=$now',
    'sleep 1; done',
  ].join('; ');
}

/** The variables that describe the node and the lab to a step. */
export function labVariables({ nodes, groups }: Provisioning, node: NodeName): Variables {
  const addresses = new Map(nodes.map(({ name, address }) => [name, address]));
  const variables: Record<string, string> = {
    ...nodes.find(({ name }) => name === node)?.proxyVariables,
    PADDOCK_NODE: node,
    PADDOCK_ADDRESS: addresses.get(node) ?? '',
    PADDOCK_GROUPS: [...groups.keys()].filter((group) => groups.get(group)?.includes(node)).join(' '),
  };
  for (const [group, members] of groups) {
    const suffix = group.toUpperCase().replaceAll(/\W/gu, '_');
    variables[`PADDOCK_NODES_${suffix}`] = members.join(' ');
    variables[`PADDOCK_ADDRESSES_${suffix}`] = members.map((member) => addresses.get(member)).join(' ');
  }
  return variables;
}
