// Runs a user's shell or command in a guest, so that it behaves like a job of the user's own shell.
import { isatty, WriteStream } from 'node:tty';
import { fail, failure, type Result } from '../../core/errors/result.ts';
import { startMarker, terminalMarker } from '../../core/guest/job.ts';
import { forwardingArgv } from '../../core/guest/session.ts';
import { sshArgv, sshErrorStatus } from '../../core/guest/ssh.ts';
import type { CaptureRequest, GuestOutput, GuestRunOptions, GuestTarget } from '../../ports/guest.ts';
import type { AttachRequest } from '../../ports/host.ts';
import { hasOneOutput } from '../system/output.ts';
import { system } from '../system/platform.ts';
import { interruptAtExit, suspendProcess } from '../system/signals.ts';
import { TerminalInput } from '../system/terminal-input.ts';
import { type ConnectionDependencies, runPooled } from './connections.ts';
import { captureInGuest, defaultConnectTimeoutSeconds, sshFiles } from './exec.ts';
import { gatedCapture } from './gated-session.ts';
import { Job, newToken } from './job.ts';
import { createLauncher } from './launcher.ts';
import { dropUntil, filtered, splitAt } from './markers.ts';

const interruptedStatus = 130;
const [controlC, controlZ, space] = [0x03, 0x1a, 0x20];
/** How long a guest may take to report that Ctrl-Z has stopped its job. */
const stopReportMs = 500;

interface Session extends GuestRunOptions {
  /** Empty for a login shell. */
  readonly command: readonly string[];
}

/** Runs a command on this process's standard streams. Returns its exit status, or 255 if ssh itself failed. */
export async function runAttached(
  deps: ConnectionDependencies,
  guest: GuestTarget,
  session: Session,
): Promise<Result<number>> {
  if (session.command.length === 0) return runShell(deps, guest, session);
  const job = new Job(deps, session.signal);
  const { stdin, stdout, stderr = false } = deps.terminal;
  // A pseudo-terminal would put CRLF line endings into redirected output.
  const wantsTerminal = stdin && stdout && (session.terminal === 'auto' || (guest.login !== undefined && stderr));
  const terminal = wantsTerminal && system.isInForeground() ? terminalSize() : null;
  const joinsOutput = terminal === null && hasOneOutput();
  const launcher = await createLauncher(deps, guest, job, { command: session.command, terminal, joinsOutput });
  if (!launcher.ok) return launcher;
  const run = launcher.value.before((connected) => {
    const request = attachRequest(
      deps,
      connected,
      { ...session, signal: job.signal },
      terminal === null ? false : 'forced',
    );
    return (terminal === null ? runWithoutTerminal : runOnTerminal)(deps, { job, target: connected, request });
  });
  const { probe } = launcher.value;
  const { onFailedLogin } = session;
  const onError = (text: string): boolean => process.stderr.write(text);
  // Escape sequences and forwards act on the whole connection, so `paddock ssh` has its own.
  const exit = await job.run(() =>
    session.terminal === 'auto'
      ? run(guest, '')
      : runPooled(deps, guest, { signal: job.signal, streams: 'inherited', onFailedLogin, onError, probe, run }),
  );
  if (job.mayBeRunning) onError(unansweredText(guest));
  if (stdin && exit.ok && exit.value === interruptedStatus && session.signal.reason === 'SIGINT')
    interruptAtExit('process', { dies: true });
  return exit;
}

/** Like `runAttached`, but streams the output to a callback. After an abort, waits for the command and then fails. */
export async function runCaptured(
  deps: ConnectionDependencies,
  guest: GuestTarget,
  asked: CaptureRequest,
): Promise<Result<number>> {
  const job = new Job(deps, asked.signal);
  const launcher = await createLauncher(deps, guest, job, { command: asked.command });
  if (!launcher.ok) return launcher;
  const { target, probe, condition, before } = launcher.value;
  const filters = guest.login && {
    stdout: dropUntil(startMarker(job.token)),
    stderr: dropUntil(startMarker(job.token)),
  };
  const show = (from: GuestOutput['from'], text: string): Promise<void> =>
    text === '' ? Promise.resolve() : asked.onOutput({ from, text });
  const onOutput: CaptureRequest['onOutput'] = ({ from, text }) =>
    show(from, filters?.[from].push(Buffer.from(text)).toString() ?? text);
  const request = { ...asked, signal: job.signal, onOutput };
  const gated = condition === null ? null : gatedCapture(deps, request, condition);
  const exit = await job.run(() =>
    runPooled(deps, target, {
      probe,
      signal: job.signal,
      streams: 'piped',
      onError: (text, kind) => {
        asked.onConnectionFailure?.(kind);
        return show('stderr', text);
      },
      run: before((connected) => job.supervise(connected, () => captureInGuest(deps, connected, request))),
      runGated: gated && ((connected, gate) => job.supervise(connected, () => gated(connected, gate))),
    }),
  );
  for (const from of ['stdout', 'stderr'] as const) await show(from, filters?.[from].end().toString() ?? '');
  if (job.mayBeRunning) await show('stderr', unansweredText(guest));
  return asked.signal.aborted ? fail(failure('interrupted', { command: 'ssh' })) : exit;
}

function unansweredText({ name }: GuestTarget): string {
  return `${name} did not answer, so the command may still be running there.\n`;
}

/** ssh is a part of this process's job here, and handles the terminal itself. */
async function runShell(deps: ConnectionDependencies, guest: GuestTarget, session: Session): Promise<Result<number>> {
  const launcher = await createLauncher(deps, guest, { token: newToken(), signal: session.signal }, { command: [] });
  if (!launcher.ok) return launcher;
  const terminal = session.terminal === 'auto' && deps.terminal.stdin;
  const run = launcher.value.before((target) => {
    const request = { ...attachRequest(deps, target, session, terminal), statusAfterSignal: sshErrorStatus };
    return deps.programs.attach(request);
  });
  return run(guest, '');
}

function attachRequest(
  deps: ConnectionDependencies,
  target: GuestTarget,
  session: Session,
  terminal: boolean | 'forced',
): AttachRequest {
  const { command, forwarding, signal } = session;
  const argv = sshArgv(target, sshFiles, {
    command: command.length === 0 ? null : command,
    terminal,
    connectTimeoutSeconds: defaultConnectTimeoutSeconds,
  });
  // A local command has no escape character, and no message when its terminal closes.
  const plain = terminal === 'forced' && session.terminal === 'never' ? ['-e', 'none', '-q'] : [];
  return {
    executable: 'ssh',
    arguments: [...(forwarding === undefined ? [] : forwardingArgv(forwarding)), ...plain, ...argv],
    packages: 'openssh-client',
    cwd: deps.keysDirectory,
    ...(target.agent && { env: { SSH_AUTH_SOCK: target.agent.socket } }),
    signal,
    killOnParentExit: true,
  };
}

interface AttachedJob {
  readonly job: Job;
  readonly target: GuestTarget;
  readonly request: AttachRequest;
}

async function runWithoutTerminal(
  deps: ConnectionDependencies,
  { job, target, request }: AttachedJob,
): Promise<Result<number>> {
  const input = deps.terminal.stdin ? new TerminalInput({ isRaw: false }) : undefined;
  const afterStartup =
    target.login && ((chunks: AsyncIterable<Uint8Array>) => filtered(dropUntil(startMarker(job.token)), chunks));
  input?.resume();
  const streams = { input: input?.stream, stdout: afterStartup, stderr: afterStartup, isJoined: hasOneOutput() };
  const hooks = {
    onSuspend: () => {
      input?.pause();
      return job.send('STOP');
    },
    onResume: () => {
      input?.resume();
      void job.send('CONT');
    },
  };
  return job
    .supervise(target, () => deps.programs.attach({ ...request, job: streams }), hooks)
    .finally(() => input?.close());
}

/** The guest's terminal turns keys into signals. This side follows its job when that stops, and passes on each new size. */
async function runOnTerminal(
  deps: ConnectionDependencies,
  { job, target, request }: AttachedJob,
): Promise<Result<number>> {
  const resize = (): void => {
    const { rows, columns } = terminalSize();
    void job.send('resize', String(rows), String(columns));
  };
  let lastKey: number | undefined;
  let hasTyped = false;
  const onKeys = (keys: Buffer): void => {
    const [previous, last] = [keys.length > 1 ? keys.at(-2) : lastKey, keys.at(-1)];
    lastKey = last;
    hasTyped ||= keys.some((key) => key > space);
    if (last === controlC && previous === controlC) void job.insist({ isInteractive: hasTyped });
    if (last === controlZ) input.hold(stopReportMs);
  };
  const input = new TerminalInput({ isRaw: true, onKeys, onForeground: resize });
  let hasStarted = false;
  const onMarker = (): void => {
    if (hasStarted) {
      input.pause();
      suspendProcess('group');
      input.stream.write('\n');
    }
    hasStarted = true;
    input.resume();
  };
  const stdout = (chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> => {
    const own = target.login ? filtered(dropUntil(startMarker(job.token)), chunks) : chunks;
    return input.translate(splitAt(terminalMarker(job.token), own, onMarker));
  };
  const onSuspend = (): 'handled' => {
    void job.send('TSTP');
    return 'handled';
  };
  process.stdout.on('resize', resize);
  try {
    const attach = (): Promise<Result<number>> =>
      deps.programs.attach({ ...request, job: { input: input.stream, stdout } });
    const exit = await job.supervise(target, attach, { onSuspend });
    if (lastKey === controlC) interruptAtExit('group', { dies: exit.ok && exit.value === interruptedStatus });
    return exit;
  } finally {
    process.stdout.off('resize', resize);
    input.close();
  }
}

/** Asks the terminal, because a resize in the background sends this process no signal. */
function terminalSize(): { readonly rows: number; readonly columns: number } {
  const { rows, columns } = isatty(1) ? new WriteStream(1) : { rows: 0, columns: 0 };
  return { rows, columns };
}
