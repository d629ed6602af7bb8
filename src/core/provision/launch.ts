// The protocol of run-step.sh, and the shell text that launches each kind of step in a guest.
import type { NodeName } from '../base/primitives.ts';
import { findFullMountPoint } from '../guest/commands.ts';
import { interpreterOf } from '../guest/interpreter.ts';
import type { LoadedAction, Provisioning, Variables } from './model.ts';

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
  readonly timeoutSeconds: number;
  /** Identifies the step in the guest. */
  readonly key: string;
  /** The state has no result for the step, so the guest must not have run it either. */
  readonly isFirst: boolean;
  readonly hasSecrets: boolean;
}

/** The lines that precede the payload on stdin. */
export function renderStepInput(launch: StepLaunch, payloadBytes: number): string {
  const { timeoutSeconds, key, isFirst, hasSecrets } = launch;
  const header = [timeoutSeconds, payloadBytes, key, isFirst ? 'first' : 'again', hasSecrets ? 'secret' : 'public'];
  const exports = Object.entries(launch.variables).map(([name, value]) => `export ${name}=${quote(value)}; `);
  return `${header.join(' ')}\n${exports.join('')}${launch.command}\n`;
}

/** Null if the session ended without an outcome. */
export function parseStepEnd(stderr: string): StepEnd | null {
  const [, kind, value = ''] = /^paddock-step: (\w+)(?: ([\da-f-]+))?$/mu.exec(stderr) ?? [];
  const fullMountPoint = findFullMountPoint(stderr);
  const disk = fullMountPoint === null ? {} : { fullMountPoint };
  if (kind === 'exit') return { kind, status: Number(value), ...disk };
  if (kind === 'earlier') return { kind, id: value };
  return kind === 'late' || kind === 'cancelled' || kind === 'absent' || kind === 'unknown' ? { kind, ...disk } : null;
}

/** One shell word on one line. run-step.sh passes a newline as `$2`. */
function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`).replaceAll('\n', `'"$2"'`)}'`;
}

/** The payload is `script`. It is made executable, because a script may run itself again. */
export function executeCommand(script: Uint8Array | string): string {
  return `chmod 700 "$1" && exec ${interpreterOf(script).map(quote).join(' ')} "$1"`;
}

type ShellAction = Extract<LoadedAction, { readonly kind: 'run' | 'wait' }>;

/** The guest reads the launch text one byte at a time. */
const maxInlineCharacters = 1024;

/** A short command travels in the launch text, which saves the guest the programs that receive a payload. */
export function shellStep(action: ShellAction): { readonly command: string; readonly payload: string } {
  const text = `${action.command}\n`;
  if (text.length > maxInlineCharacters) return { command: shellStepCommand(action), payload: text };
  return { command: `printf %s ${quote(text)} >"$1" || exit; ${shellStepCommand(action)}`, payload: '' };
}

function shellStepCommand({ kind, command }: ShellAction): string {
  if (kind === 'wait') return repeatUntilSuccess;
  return command.startsWith('#!') ? executeCommand(command) : 'exec bash -e "$1"';
}

/**
 * Prints the output of `$1`, then its status. The status marks the end, because a background job can hold the pipe
 * open. The job's further output is discarded. BusyBox sed reads one line ahead.
 */
const tryOnce =
  `{ bash -e "$1" 2>&1; echo "paddock-status:$?$2"; } | ` +
  `{ sed '/paddock-status:[0-9][0-9]*$/q'; exec 3<&0 >/dev/null 2>&1; cat <&3 & }`;

/** Does not print the same failure twice in a row. */
const repeatUntilSuccess = [
  'before=',
  `while :; do now=$(${tryOnce})`,
  'said=${now%paddock-status:*}',
  `[ "$now" = "$before" ] || [ -z "$said" ] || printf '%s\\n' "\${said%"$2"}"`,
  'case $now in *paddock-status:0) exit 0 ;; esac',
  'before=$now',
  'sleep 1; done',
].join('; ');

/** GNU tar would otherwise replace a link to a directory, and change the attributes of existing directories. */
const extract =
  'case $(tar --version 2>&1) in *GNU*) keep="--keep-directory-symlink --no-overwrite-dir" ;; *) keep= ;; esac; ' +
  'mkdir -p -- "$to" && tar $keep --no-same-permissions -x -o -m -C "$to" -f "$1"';

/**
 * Replaces the regular file `$to` by a rename, so that a running program keeps its file and a failed write loses
 * nothing. Continues if that is impossible, as for a mount point, a kernel setting or a file of another user.
 */
const replaceAndExit = [
  `if [ -f "$to" ] && new=$(mktemp "\${to%/*}/.paddock.XXXXXX" 2>/dev/null); then trap 'rm -f "$new"' EXIT`,
  'cat "$1" >"$new"',
  // Only GNU cp can copy ACLs and the SELinux label.
  'cp -a --attributes-only --no-preserve=timestamps "$to" "$new" 2>/dev/null || :',
  '{ chown "${old#* }" "$new" && chmod "$mode" "$new" && mv -f "$new" "$to"; } 2>/dev/null && exit',
  'fi',
].join('; ');

/**
 * The payload is the file itself, or an archive of the directory. An existing file keeps its owner. It keeps its mode
 * unless a copy gave it that mode, so a repeated copy matches a fresh build. A list beside `$1` records those modes.
 */
export function copyCommand({ source, path, mode, to }: Extract<LoadedAction, { readonly kind: 'copy' }>): string {
  const start = `to=${quote(to.startsWith('/') ? to : `./${to.replace(/^~(?:\/|$)/u, '')}`)}`;
  if (source !== 'file') return `${start}; ${extract}`;
  const name = path.slice(path.lastIndexOf('/') + 1);
  const freshMode = (0o600 | (mode & 0o755)).toString(8);
  const recordMode = `printf '%s\\n' "${freshMode} $key" >>"$list"`;
  return [
    `set -e; ${start}`,
    // Root and the login user cannot write to each other's list.
    `key=${quote(JSON.stringify([to, name]))} list=\${1%/*}/modes\${SUDO_UID:+.root}`,
    'mkdir -p "${to%/*}/"',
    `[ ! -d "$to" ] || to=$to/${quote(name)}`,
    `[ -e "$to" ] || { : >"$to"; chmod ${freshMode} "$to"; ${recordMode}; exec cat "$1" >"$to"; }`,
    '[ ! -L "$to" ] || to=$(readlink -f "$to")',
    'old=$(stat -c "%a %u:%g" "$to"); mode=${old% *}',
    `if [ "$mode" != ${freshMode} ] && grep -qsxF "$mode $key" "$list"; then mode=${freshMode}; ${recordMode}; fi`,
    ...((mode & 0o100) === 0 ? [] : ['mode=$(printf %o $(($(printf %d "0$mode") | 64)))']),
    replaceAndExit,
    'cat "$1" >"$to"',
    '[ "$mode" = "${old% *}" ] || chmod "$mode" "$to"',
  ].join('; ');
}

/** Where a playbook with `run_on: control` finds the manifest's directory, relative to the login user's home. */
const projectDirectory = 'paddock-project';

/** The payload is an archive of the project. `files` are written into it, and `argv` is run there. */
export function controlPlaybookCommand(files: Variables, argv: readonly string[]): string {
  const writes = Object.entries(files).map(([name, text]) => `printf %s ${quote(text)} >${quote(name)}`);
  const enter = [
    `to=${projectDirectory}; ${extract}`,
    'cd "$to"',
    'export LC_ALL=C.UTF-8 PATH="$PATH:$HOME/.local/bin"',
  ];
  return [...enter, ...writes, `exec ${argv.map(quote).join(' ')}`].join(' && ');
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
