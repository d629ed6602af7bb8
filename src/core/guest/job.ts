// The shell text that makes a user's command a job: a process group that can be signalled, with an exact exit status.
import type { GuestScript } from './scripts.ts';
import { remoteCommand, type SshConnection } from './ssh.ts';

/** What `vm_login_shell` takes from the user's own session. An empty value sets nothing. */
export interface SessionDefaults {
  readonly term: string;
  readonly colorTerm: string;
  /** The text of a Git configuration file, and a digest of it. */
  readonly gitConfig: string;
  readonly gitConfigDigest: string;
}

export interface JobOptions {
  /** Identifies the job in the guest. */
  readonly token: string;
  /** The initial size of the job's terminal. Null without a terminal. */
  readonly terminal: { readonly rows: number; readonly columns: number } | null;
  /** Both streams have one destination, so the guest joins them, which keeps their order. */
  readonly joinsOutput: boolean;
  readonly login: SessionDefaults | undefined;
}

const maxDisguisedLength = 500;

/** Bash runs the script itself, which saves a process and keeps the functions of the user's .bashrc. */
const inlineInBash = `test -n "$BASH_VERSION" && eval 'sh() { unset -f sh; set +eu; local _s=$2; shift 3; eval "$_s"; }'; `;

export function scriptsOfJob({ terminal, login }: JobOptions): readonly GuestScript[] {
  return [
    terminal === null ? 'run-command' : 'run-command-terminal',
    ...(login ? (['login-environment'] as const) : []),
  ];
}

/** The text works in every login shell, including fish. `functions` is that of `scriptsOfJob`. */
export function launchOfJob(
  options: JobOptions,
  functions: string,
  command: readonly string[] = [],
): SshConnection['launch'] {
  const { token, terminal, joinsOutput, login } = options;
  const lines = [compact(functions)];
  if (joinsOutput) lines.push('exec 2>&1');
  // The interactive shell must not take the command's terminal.
  if (login) lines.push('paddock_defaults "$@"', 'shift 4', `paddock_login ${terminal ? 'setsid' : '""'}`);
  const disguised = disguise(command);
  if (disguised !== undefined) lines.push('eval "set -- $1"');
  lines.push(
    terminal ? `paddock_run_on_terminal ${token} ${terminal.rows} ${terminal.columns} "$@"` : 'paddock_run "$@"',
  );
  const words = remoteCommand([lines.join('\n'), `paddock-job=${token}`, ...(login ? defaultsArguments(login) : [])]);
  const mark = `printf %s ${startMarker(token)}`;
  const prelude = login ? `cd; ${mark}; ${terminal ? '' : `${mark} >&2; `}` : '';
  return {
    prelude,
    launcher: `${inlineInBash}sh -c ${words} `,
    words: disguised === undefined ? undefined : [disguised],
  };
}

/**
 * Quotes the arguments two characters at a time. They stay on the command line of the command's parent, where
 * `pgrep -f` and `pkill -f` would otherwise find their own pattern. Undefined for a command that must not grow.
 */
function disguise(command: readonly string[]): string | undefined {
  if (command.length === 0 || remoteCommand(command).length > maxDisguisedLength) return undefined;
  const quote = (piece: string): string => `"${piece.replaceAll(/["$`\\]/gu, '\\$&')}"`;
  return command.map((word) => (word.match(/.{1,2}/gsu) ?? ['']).map(quote).join('')).join(' ');
}

/** Replaces the command of a login shell. `functions` is that of the script `session-defaults`. */
export function shellWithDefaults(defaults: SessionDefaults, functions: string): string {
  const script = `${compact(functions)}\npaddock_defaults "$@"\nexec "$SHELL" -l`;
  return `exec ${remoteCommand(['sh', '-c', script, 'sh', ...defaultsArguments(defaults)])}`;
}

export function signalCommand(script: string, token: string, action: readonly string[]): readonly string[] {
  return ['sh', '-c', compact(script), 'sh', token, ...action];
}

/** With `login`, it follows the output of the start-up files on each stream. */
export function startMarker(token: string): string {
  return `paddock-start-${token}`;
}

/** A job on a terminal prints this when it starts, and each time that it has stopped. */
export function terminalMarker(token: string): string {
  return `\u001b]${token}\u0007`;
}

/** Git reads this file in place of the system's. Empty if the user has no identity. */
export function gitDefaults(identity: { readonly [key in 'name' | 'email']?: string }): string {
  const quote = (value: string): string => `"${value.replaceAll(/["\\]/gu, '\\$&').replaceAll('\n', '\\n')}"`;
  const lines = Object.entries(identity).map(([key, value]) => `${key}=${quote(value)}\n`);
  return lines.length === 0 ? '' : `[user]\n${lines.join('')}[include]\npath=/etc/gitconfig\n`;
}

function defaultsArguments({ term, colorTerm, gitConfigDigest, gitConfig }: SessionDefaults): readonly string[] {
  return [term, colorTerm, gitConfigDigest, gitConfig];
}

/** Removes comments and indentation, because SSH servers limit the length of a command. */
function compact(script: string): string {
  const lines = script.split('\n').map((line) => line.trim());
  return lines.filter((line) => line !== '' && !line.startsWith('#')).join('\n');
}
