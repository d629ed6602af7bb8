// Runs user commands, provisioning scripts, Paddock's own scripts and identity checks in a guest over SSH.
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { basename } from 'node:path/posix';
import { succeeds } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { guestCheckCommand, parseGuestCheck } from '../../core/guest/check.ts';
import {
  type GuestScript,
  guestScripts,
  provisionCommand,
  scriptCommand,
  scriptEnd,
  scriptHeader,
} from '../../core/guest/scripts.ts';
import { interpreterOf } from '../../core/guest/interpreter.ts';
import { readLoginRefusal, readSudoRefusal } from '../../core/guest/lockout.ts';
import {
  clockOffsetSeconds,
  sanitizeGuestMessage,
  verifyGuestIdentity,
  parseScriptOutput,
} from '../../core/guest/results.ts';
import {
  classifySshFailure,
  fastKeyExchange,
  sshArgv,
  type SshConnection,
  sshErrorStatus,
  type SshFiles,
} from '../../core/guest/ssh.ts';
import { startupMarkerLine, withoutStartupOutput } from '../../core/guest/startup-files.ts';
import { labPaths } from '../../core/state/paths.ts';
import type {
  CaptureRequest,
  GuestInfo,
  GuestTarget,
  GuestProvisionRequest,
  ScriptResult,
  ScriptRequest,
} from '../../ports/guest.ts';
import type { Clock, Processes, ProgramOutput, ProgramRequest, Programs, RelayRequest } from '../../ports/host.ts';
import { anyExitStatus, isExecutable } from '../system/exec.ts';
import { dropUntil } from './markers.ts';

export interface GuestDependencies {
  readonly programs: Programs;
  readonly processes: Processes;
  readonly clock: Clock;
  /** The absolute path of the directory with the login key and known_hosts. */
  readonly keysDirectory: string;
  /** The absolute path of the directory with the scripts that run in guests. */
  readonly scriptsDirectory: string;
  /** Which of this process's streams are terminals. */
  readonly terminal: { readonly stdin: boolean; readonly stdout: boolean; readonly stderr?: boolean };
}

/**
 * Relative to the key directory, in which ssh runs. An absolute path would be unsafe: ssh splits UserKnownHostsFile at
 * spaces and expands `%`, `~` and `${}` in it, and older versions have no quoting.
 */
export const sshFiles: SshFiles = {
  loginKey: basename(labPaths.loginKey),
  knownHosts: basename(labPaths.knownHosts),
};

/** The timeout for one identity check. */
export const checkTimeoutMs = 10_000;
/** The timeout for user commands and copies. SSH keepalives detect a dead guest much sooner. */
export const sessionTimeoutMs = 24 * 60 * 60 * 1000;
export const defaultConnectTimeoutSeconds = 15;
/** The guest enforces the provisioning timeout itself. The host waits this much longer in case it does not. */
const provisionGraceMs = 15_000;
/** Allows for the login, and for the guest to terminate a script that timed out. */
const scriptGraceMs = 45_000;
const maxCheckOutputBytes = 64 * 1024;
const maxScriptOutputBytes = 1024 * 1024;

/** Runs a command and streams its output to `onOutput`. Returns its exit status, or 255 if ssh itself failed. */
export function captureInGuest(
  deps: GuestDependencies,
  target: GuestTarget,
  run: CaptureRequest,
): Promise<Result<number>> {
  const { command, isInternal = false, signal, onOutput } = run;
  const request: RelayRequest = {
    ...sshRequest(deps, target, command, { isInternal }),
    timeoutMs: sessionTimeoutMs,
    ...(deps.terminal.stdin || run.stdin !== undefined ? {} : { inheritsStdin: true }),
    ...(typeof run.stdin === 'object' && { stdin: run.stdin }),
    ...(run.finalInput && { keepsStdinOpen: true, finalInput: run.finalInput }),
    ...(run.stdinStream && { keepsStdinOpen: true, stdinStream: run.stdinStream }),
    ...(run.onBytes && { onStdoutBytes: run.onBytes }),
    signal,
    onOutput,
  };
  return isInternal ? relaySsh(deps, request) : deps.programs.relay(request);
}

/** Runs a user's script and streams its output to `onOutput`. Returns its exit status, or 255 if ssh itself failed. */
export async function provisionGuest(
  deps: GuestDependencies,
  target: GuestTarget,
  run: GuestProvisionRequest,
): Promise<Result<number>> {
  const { script, sudo, timeoutSeconds, signal, onOutput } = run;
  const runner = await readGuestScript(deps, 'run-provision');
  const command = [
    ...provisionCommand(runner, { sudo, timeoutSeconds, scriptBytes: script.length }),
    ...interpreterOf(script),
  ];
  return relaySsh(deps, {
    ...sshRequest(deps, target, command),
    timeoutMs: timeoutSeconds * 1000 + provisionGraceMs,
    stdin: script,
    // The guest treats EOF as cancellation, whether Paddock exited or the connection dropped.
    keepsStdinOpen: true,
    signal,
    onOutput,
  });
}

/** Runs one of Paddock's scripts. The guest verifies the checksum of the script and its input before running it. */
export async function runGuestScript(
  deps: GuestDependencies,
  target: GuestTarget,
  run: ScriptRequest,
): Promise<Result<ScriptResult>> {
  return toScriptResult(target, run, await runSsh(deps, await scriptSession(deps, target, run)));
}

export async function scriptSession(
  deps: GuestDependencies,
  target: GuestTarget,
  run: ScriptRequest,
): Promise<ProgramRequest & { readonly signal: AbortSignal }> {
  const [runner, stdin] = await Promise.all([readGuestScript(deps, 'run-script'), buildScriptPayload(deps, run)]);
  return {
    ...sshRequest(deps, target, scriptCommand(runner, run.arguments)),
    stdin,
    timeoutMs: scriptSessionTimeoutMs(run),
    maxStdoutBytes: maxScriptOutputBytes,
    signal: run.signal,
  };
}

/** Builds the standard input of run-script.sh: a header, the script and the script's input. */
export async function buildScriptPayload(
  deps: GuestDependencies,
  run: { readonly script: GuestScript; readonly stdin?: string; readonly timeoutMs: number },
): Promise<Uint8Array> {
  const script = Buffer.from((await assembleScript(deps, run.script)) + scriptEnd);
  const bytes = Buffer.concat([script, Buffer.from(run.stdin ?? '')]);
  const header = scriptHeader({
    limitSeconds: Math.max(1, Math.ceil(run.timeoutMs / 1000)),
    scriptBytes: script.length,
    sha256: createHash('sha256').update(bytes).digest('hex'),
  });
  return Buffer.concat([Buffer.from(header), bytes]);
}

export async function assembleScript(deps: GuestDependencies, script: GuestScript): Promise<string> {
  return (await Promise.all(guestScripts[script].map((name) => readGuestScript(deps, name)))).join('');
}

/** Reads a bundled guest script. A missing script is a packaging bug and throws. */
export function readGuestScript(deps: GuestDependencies, name: string): Promise<string> {
  return readFile(join(deps.scriptsDirectory, `${name}.sh`), 'utf8');
}

/** The host's timeout for a whole script session, which applies even if the guest fails to enforce its own. */
export function scriptSessionTimeoutMs(run: { readonly timeoutMs: number }): number {
  return 2 * run.timeoutMs + scriptGraceMs;
}

/** Derives a script's outcome from the result of the ssh session that ran run-script.sh. */
export function toScriptResult(
  target: GuestTarget,
  run: Pick<ScriptRequest, 'script' | 'timeoutMs'>,
  result: Result<ProgramOutput>,
): Result<ScriptResult> {
  if (!result.ok) return fail(...result.failures.map((each) => toScriptFailure(target.name, run.script, each)));
  const { name: node } = target;
  const { script } = run;
  const lastLine = sanitizeGuestMessage(result.value.stderr);
  const output = parseScriptOutput(result.value.stdout);
  switch (output.kind) {
    case 'ended':
      return ok({ exitStatus: output.exitStatus, stdout: output.stdout, stderr: result.value.stderr });
    case 'late':
      return fail(failure('guest_script_late', { node, script, timeoutMs: run.timeoutMs }));
    case 'cut_off':
      return fail(
        failure('guest_script_cut_off', {
          node,
          script,
          detail: lastLine || 'the connection ended',
          connectionLost: true,
        }),
      );
    case 'refused':
      return fail(
        isFailedLogin(target, result.value)
          ? toLoginFailure(target, result.value)
          : failure('guest_script_refused', {
              node,
              script,
              detail: lastLine || 'it gave no reason',
              lockout: readSudoRefusal(target.user, result.value.stderr),
            }),
      );
  }
}

function toScriptFailure(node: string, script: GuestScript, problem: Failure): Failure {
  if (problem.reason !== 'command_failed') return problem;
  const { timedOut, stderr } = problem.command;
  return failure('guest_script_cut_off', {
    node,
    script,
    detail: timedOut ? 'ssh did not finish in time' : sanitizeGuestMessage(stderr),
    connectionLost: false,
  });
}

/** Logs in once, with the pinned host key, and verifies the guest's instance ID. */
export async function checkGuest(
  deps: GuestDependencies,
  target: GuestTarget,
  limits: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
): Promise<Result<GuestInfo>> {
  const timeoutMs = limits.timeoutMs ?? checkTimeoutMs;
  const startedMs = Date.parse(deps.clock.now());
  const result = await runSsh(deps, {
    ...sshRequest(deps, target, guestCheckCommand, {
      connectTimeoutSeconds: Math.ceil(Math.max(checkTimeoutMs, timeoutMs) / 1000),
    }),
    timeoutMs,
    maxStdoutBytes: maxCheckOutputBytes,
    ...(limits.signal === undefined ? {} : { signal: limits.signal }),
  });
  if (!result.ok || result.value.exitStatus !== 0) return toCheckFailure(target, timeoutMs, result);
  return verifyCheckOutput(deps, target, result.value.stdout, startedMs);
}

/**
 * Parses the output of an identity check, and fails with `guest_identity` if it came from another instance.
 * Call this immediately: clock skew is measured against the interval from `startedMs` (Unix time) until now.
 */
export function verifyCheckOutput(
  deps: GuestDependencies,
  target: GuestTarget,
  stdout: string,
  startedMs: number,
): Result<GuestInfo> {
  const { instanceId, guestSeconds, ...observed } = parseGuestCheck(stdout);
  const verified = verifyGuestIdentity(target, instanceId);
  if (!verified.ok) return verified;
  const receivedMs = Date.parse(deps.clock.now());
  const clockAheadSeconds = clockOffsetSeconds(guestSeconds, { sentMs: startedMs, receivedMs });
  return ok({ ...verified.value, ...observed, clockAheadSeconds });
}

/** Classifies a failed identity check. Failures that are worth retrying become `guest_not_ready`. */
export function toCheckFailure(target: GuestTarget, timeoutMs: number, result: Result<ProgramOutput>): Result<never> {
  if (!result.ok) {
    return result.failures.some((each) => each.reason === 'command_failed')
      ? notReady(target, timeoutMs, 'ssh did not finish in time')
      : result;
  }
  if (!isFailedLogin(target, result.value)) return notReady(target, null, 'it has no instance id yet');
  return fail(toLoginFailure(target, result.value));
}

/** A login shell that refuses the user has its own exit status. */
function isFailedLogin({ user }: GuestTarget, { exitStatus, stdout, stderr }: ProgramOutput): boolean {
  return exitStatus === sshErrorStatus || readLoginRefusal(user, `${stdout}\n${stderr}`) !== undefined;
}

/** Classifies a failed login as a host key mismatch or a guest that is not ready. */
export function toLoginFailure(
  { name: node, user }: GuestTarget,
  { stdout = '', stderr }: { readonly stdout?: string; readonly stderr: string },
): Failure {
  const lockout = readLoginRefusal(user, `${stdout}\n${stderr}`);
  const { kind, detail } = classifySshFailure(stderr);
  return kind === 'identity'
    ? failure('guest_identity', { node, detail, differs: 'host key', lockout })
    : failure('guest_not_ready', { node, waitedMs: null, lastError: detail, lockout });
}

export function notReady(target: GuestTarget, waitedMs: number | null, lastError: string): Result<never> {
  return fail(failure('guest_not_ready', { node: target.name, waitedMs, lastError }));
}

/** The common fields of a non-interactive ssh invocation, for `runSsh` or `relaySsh`. Any exit status is accepted. */
export function sshRequest(
  deps: GuestDependencies,
  target: GuestTarget & SshConnection,
  command: readonly string[],
  { connectTimeoutSeconds = defaultConnectTimeoutSeconds, isInternal = true, prelude = '', isFast = false } = {},
): Pick<ProgramRequest, 'executable' | 'arguments' | 'packages' | 'cwd' | 'env' | 'accept'> {
  return {
    executable: 'ssh',
    arguments: [
      ...(isFast ? fastKeyExchange : []),
      ...sshArgv(target, sshFiles, { command, isInternal, prelude, terminal: false, connectTimeoutSeconds }),
    ],
    packages: 'openssh-client',
    cwd: deps.keysDirectory,
    ...(target.agent && { env: { SSH_AUTH_SOCK: target.agent.socket } }),
    accept: anyExitStatus,
  };
}

/** Runs an internal `sshRequest`. The result omits what the login shell's start-up files wrote to stdout. */
export async function runSsh(deps: GuestDependencies, request: ProgramRequest): Promise<Result<ProgramOutput>> {
  const result = await deps.programs.run(request);
  return result.ok ? ok({ ...result.value, stdout: withoutStartupOutput(result.value.stdout) }) : result;
}

/** Like `runSsh`, but streams the output. */
export function relaySsh(deps: GuestDependencies, request: RelayRequest): Promise<Result<number>> {
  const filter = dropUntil(startupMarkerLine);
  const { onStdoutBytes: onBytes } = request;
  const onStdoutBytes = async (chunk: Uint8Array): Promise<void> => {
    const bytes = filter.push(chunk);
    if (bytes.length > 0) await onBytes?.(bytes);
  };
  return deps.programs.relay({
    ...request,
    ...(onBytes && { onStdoutBytes }),
    async onOutput({ from, text: chunk }) {
      const text = from === 'stdout' ? filter.push(Buffer.from(chunk)).toString() : chunk;
      if (text !== '') await request.onOutput({ from, text });
    },
  });
}

/** Fails unless the required OpenSSH programs are in absolute directories of `searchPath`, and this user can run them. */
export function checkGuestTools(searchPath: string): Result<void> {
  const directories = searchPath.split(':').filter((directory) => isAbsolute(directory));
  const missing = ['ssh', 'ssh-keygen'].filter(
    (tool) => !directories.some((directory) => isExecutable(join(directory, tool))),
  );
  if (missing.length === 0) return requirePasswdEntry();
  return fail(...missing.map((tool) => failure('tool_missing', { tool, packages: 'openssh-client' })));
}

function requirePasswdEntry(): Result<void> {
  return succeeds(() => userInfo())
    ? ok(undefined)
    : fail(failure('host_user_unknown', { uid: process.getuid?.() ?? 0 }));
}
