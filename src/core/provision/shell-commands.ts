// The launch text of the steps that run the user's shell code: `run`, `wait` and `script`.
import { interpreterOf, selectsInterpreter } from '../guest/interpreter.ts';
import type { LoadedAction, ShellOptions, StepArguments } from './model.ts';
import { newline, payloadFile, quote, sequence } from './quote.ts';

/**
 * The payload is `script`. It is made executable, because a script may run itself again. A login shell reads a script
 * without `#!` itself, so the functions of the profiles are available.
 */
export function executeCommand(script: Uint8Array | string, { args, login }: ShellOptions = {}): string {
  const start =
    login === true && !selectsInterpreter(script) ? sourcePayload(args) : runPayload(interpreterOf(script), args);
  return `chmod 700 ${payloadFile} || exit; ${start}`;
}

const applyStepPath = '[ -z "${paddock_path+set}" ] || export PATH="$paddock_path"';

/** The step's `PATH` can select a Bash, but need not contain one. */
const findBash =
  'paddock_bash=bash; [ -z "${paddock_path+set}" ] || paddock_bash=$(PATH=$paddock_path:$PATH; command -v bash || echo bash)';

function runPayload(interpreter: readonly string[] | 'bash', args?: StepArguments): string {
  const program = interpreter === 'bash' ? '"$paddock_bash" -e' : interpreter.map(quote).join(' ');
  const prepare = interpreter === 'bash' ? `${findBash}; ${applyStepPath}` : applyStepPath;
  if (args === undefined) return `${prepare}; exec ${program} ${payloadFile}`;
  return `${prepare}; paddock_file=${payloadFile}; ${setArguments(args)}; exec ${program} "$paddock_file" "$@"`;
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
  return { command: `printf %s ${quote(text)} >${payloadFile} || exit; ${command}`, payload: '' };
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
  const runAndMark = sequence(`${command} 2>&1`, `echo "paddock-status:$?"${newline}`);
  const copyUntilMark = "sed '/paddock-status:[0-9][0-9]*$/q'";
  const discardRest = 'exec 3<&0 >/dev/null 2>&1; cat <&3 &';
  return `{ ${runAndMark}; } | { ${copyUntilMark}; ${discardRest} }`;
}

/** Does not print the same failure twice in a row. */
function repeatUntilSuccess(command: string): string {
  return sequence(
    'before=',
    `while :; do now=$(${tryOnce(command)})`,
    'said=${now%paddock-status:*}',
    `[ "$now" = "$before" ] || [ -z "$said" ] || printf '%s\\n' "\${said%${newline}}"`,
    'case $now in *paddock-status:0) exit 0 ;; esac',
    'before=$now',
    'sleep 1; done',
  );
}
