// Starts the worker on a server through the user's OpenSSH. Logs in and installs the build first, if necessary.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { startActiveTimeout } from '../../core/base/timeout.ts';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import { sshErrorStatus } from '../../core/guest/ssh.ts';
import { absentStatus, readyLine, startScript } from '../../core/remote/scripts.ts';
import {
  classifyLoginFailure,
  type ConnectionUse,
  lastMessage,
  retireConnectionArgv,
  type ServerRoute,
  serverSessionArgv,
} from '../../core/remote/server.ts';
import { addAbortListener, isInstalled, searchPath, waitForGroupSignal } from '../system/exec.ts';
import type { Build } from './build.ts';
import { installBuild, type ServerShell, type SessionEnd } from './install.ts';

export interface ServerAccess extends ServerRoute {
  readonly env: { readonly [name: string]: string | undefined };
  readonly signal: AbortSignal;
  /** Receives the messages of an upload and of a slow login, which may ask the user to approve it elsewhere. */
  readonly onSlowStart: (text: string) => void;
}

export interface WorkerStreams {
  readonly input: Readable;
  readonly output: Writable;
}

/** Leaves time for a password or a hardware key. */
const sessionTimeoutMs = 5 * 60_000;
/** An upload extends the limit by its duration at this rate. */
const slowestBytesPerMs = 50;
const slowLoginMs = 3000;
/** The shared connection can keep the pipes of the session that opened it. */
const outputGraceMs = 200;
const maxOutputCharacters = 64 * 1024;

export async function startWorker(access: ServerAccess, build: Build): Promise<Result<WorkerStreams>> {
  if (!isInstalled(access.env, 'ssh'))
    return fail(failure('tool_missing', { tool: 'ssh', packages: 'openssh-client' }));
  let started = await tryStart(access, 'reuse', build);
  if ('status' in started && started.status === sshErrorStatus) {
    const login = await logIn(access);
    if (login.status === sshErrorStatus) return explain(access, login);
    started = await tryStart(access, 'any', build);
  }
  if ('status' in started && started.status !== sshErrorStatus) {
    const installed = await installBuild(
      openShell(access),
      build,
      started.status === absentStatus ? 'keep' : 'replace',
    );
    if (!installed.ok) return installed;
    started = await tryStart(access, 'any', build);
  }
  return 'status' in started ? explain(access, started) : ok(started);
}

/** Makes the next command log in again. */
export async function retireConnection(access: ServerAccess): Promise<void> {
  if (isInstalled(access.env, 'ssh')) await watch(spawnSsh(access, retireConnectionArgv(access)), access).end;
}

/** In its own session, ssh does not receive Ctrl-C. It ends when this process closes its input. */
export function spawnSsh({ env }: Pick<ServerAccess, 'env'>, argv: readonly string[]): ChildProcessWithoutNullStreams {
  return spawnQuietly('ssh', argv, { env, detached: true });
}

/**
 * Opens the shared connection. This ssh keeps the terminal, so that it can ask for a password or about a host key. The
 * process for a jump host stays in the terminal's process group, and must survive a later signal to it.
 */
async function logIn(access: ServerAccess): Promise<SessionEnd> {
  const argv = [
    '-c',
    'trap "" INT QUIT HUP TERM TSTP; exec ssh "$@"',
    'sh',
    ...serverSessionArgv(access, 'open', 'exit 0'),
  ];
  const child = spawnQuietly('sh', argv, { env: access.env, detached: false });
  child.stdin.end();
  const session = watch(child, access);
  const slow = setTimeout(() => {
    access.onSlowStart(session.output.stderr);
    child.stderr.on('data', access.onSlowStart);
  }, slowLoginMs);
  const end = await session.end;
  clearTimeout(slow);
  child.stderr.off('data', access.onSlowStart);
  if (end.status !== 0) await waitForGroupSignal(access.signal);
  return end;
}

async function tryStart(access: ServerAccess, use: ConnectionUse, build: Build): Promise<WorkerStreams | SessionEnd> {
  const child = spawnSsh(access, serverSessionArgv(access, use, startScript(build.digest)));
  const session = watch(child, access);
  const ready = new Promise<WorkerStreams>((resolve) => {
    child.stdout.on('data', function onData() {
      // The worker sends nothing else until it gets a request.
      if (!session.output.stdout.includes(readyLine)) return;
      child.stdout.off('data', onData);
      session.release();
      resolve({ input: child.stdout, output: child.stdin });
    });
  });
  return Promise.race([ready, session.end]);
}

function openShell(access: ServerAccess): ServerShell {
  return {
    server: access.server,
    run(script, input) {
      const child = spawnSsh(access, serverSessionArgv(access, 'any', script));
      child.stdin.end(input);
      return watch(child, access, sessionTimeoutMs + (input?.length ?? 0) / slowestBytesPerMs).end;
    },
    explain: (end) => explain(access, end),
    notify: access.onSlowStart,
  };
}

function explain({ server, signal }: ServerAccess, { status, stdout, stderr }: SessionEnd): Failed {
  if (signal.aborted)
    return fail({ ...failure('interrupted', { command: `the login to ${server}` }), left: 'nothing' });
  if (status === sshErrorStatus) return fail(classifyLoginFailure(server, stderr));
  const detail = lastMessage(stderr) ?? lastMessage(stdout) ?? `the login shell exited with status ${status}`;
  return fail(failure('remote_start_failed', { server, detail }));
}

function spawnQuietly(
  executable: string,
  argv: readonly string[],
  { env, detached }: Pick<ServerAccess, 'env'> & { readonly detached: boolean },
): ChildProcessWithoutNullStreams {
  // The user's configuration may need any variable, such as that of the agent.
  const child = spawn(executable, argv, { cwd: '/', env: { ...env, PATH: searchPath(env['PATH']) }, detached });
  // The exit status explains a failed write.
  child.stdin.on('error', () => undefined);
  return child.on('error', () => undefined);
}

/** Collects a session's output, and kills it after an abort or the time limit, until `release` is called. */
function watch(child: ChildProcessWithoutNullStreams, { signal }: ServerAccess, timeoutMs = sessionTimeoutMs) {
  const output = { stdout: '', stderr: '' };
  const onStdout = (chunk: Buffer): void => {
    output.stdout = (output.stdout + chunk.toString()).slice(-maxOutputCharacters);
  };
  child.stdout.on('data', onStdout);
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    output.stderr = (output.stderr + text).slice(-maxOutputCharacters);
  });
  const kill = (): void => {
    // A login ignores SIGTERM, except that it restores the terminal at a password prompt.
    child.kill('SIGTERM');
    setTimeout(() => child.kill('SIGKILL'), outputGraceMs).unref();
  };
  const cancelTimeout = startActiveTimeout(timeoutMs, globalThis, () => {
    output.stderr += '\nthe server did not answer in time';
    kill();
  });
  const removeAbortListener = addAbortListener(signal, kill);
  if (signal.aborted) kill();
  const release = (): void => {
    cancelTimeout();
    removeAbortListener();
    child.stdout.off('data', onStdout);
  };
  const end = new Promise<SessionEnd>((resolve) => {
    const finish = (status: number | null): void => {
      release();
      resolve({ status: status === null || status < 0 ? sshErrorStatus : status, ...output });
    };
    child.once('close', finish).once('exit', (status) => setTimeout(finish, outputGraceMs, status).unref());
  });
  return { output, end, release };
}
