// Waits until a booting guest accepts an SSH login, and optionally runs a script in that same session.
import { existsSync } from 'node:fs';
import { createDeferred } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { outputAfterCheck, checkEndMarker, checkAndRunCommand } from '../../core/guest/check.ts';
import type { Lockout } from '../../core/guest/lockout.ts';
import { withoutStartupOutput } from '../../core/guest/startup-files.ts';
import type { GuestInfo, GuestTarget, OnReadyScript, ReadyGuest, ReadyWait } from '../../ports/guest.ts';
import type { ProgramOutput, ProgramRequest } from '../../ports/host.ts';
import { waitForBanner, probeFailureMessages } from './banner.ts';
import { type ConnectionDependencies, runAndKeepLogin } from './connections.ts';
import {
  checkGuest,
  checkTimeoutMs,
  verifyCheckOutput,
  toScriptResult,
  toCheckFailure,
  notReady,
  readGuestScript,
  buildScriptPayload,
  scriptSessionTimeoutMs,
  sshRequest,
} from './exec.ts';

/** Short, because a guest whose network is up is usually almost ready. */
const minRetryDelayMs = 100;
const maxRetryDelayMs = 400;
/** The delay as a fraction of the wait so far. A slow boot suggests a busy host, where logins take CPU from guests. */
const retryFraction = 1 / 60;
/**
 * Once the guest's network is up, this many logins skip the banner probe, for which the server starts a process. So does
 * every login after one that found no server.
 */
const loginsWithoutProbe = 15;
const noServerPattern = /Connection (?:closed|reset) by /u;
const refusalMessage = 'Permission denied';
/** A booting guest refuses all logins for a while. After this long, even under emulation, it has lost the login key. */
const maxRefusedMs = 120_000;
/**
 * OpenSSH 9.8 and later add a 5 s penalty for a refused login and 1 s for a banner probe, and block the source address
 * once 15 s have accumulated. After a second refusal, each pause outlasts the penalty of one attempt.
 */
const refusedPauseMs = 6500;
/**
 * A first login starts a user session, which is slow on an emulated guest. A login that the server has accepted gets this
 * long, and the timeout of other logins doubles up to it.
 */
const maxLoginMs = 80_000;
/** A session without a script ends once sudo has started. Its login is not worth a longer wait. */
const skipTimeoutMs = 3000;
/** The script's output plus that of the identity check. */
const maxStdoutBytes = (1024 + 64) * 1024;

interface WaitOptions extends ReadyWait {
  readonly work?: OnReadyScript | undefined;
}

interface LoginOptions extends WaitOptions {
  /** Extends the timeout of a session that runs a script, once the server has accepted its login. */
  readonly graceMs?: number;
  /** That session tries `fastKeyExchange`. */
  readonly isFast?: boolean;
}

/** Waits for the SSH server, then retries the login until it succeeds, the guest's identity is wrong or time runs out. */
export async function waitForGuest(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: WaitOptions,
): Promise<Result<ReadyGuest>> {
  const { clock } = deps;
  const start = clock.monotonicMs();
  let lastError = 'no login was attempted';
  let isPortRefused = false;
  let lockout: Lockout | undefined;
  let firstRefusalMs: number | undefined;
  // Without a probe, the first login includes the wait for the banner.
  let loginTimeoutMs = options.runsFromMemory === true ? 2 * checkTimeoutMs : checkTimeoutMs;
  const remainingMs = (): number => Math.max(0, options.timeoutMs - (clock.monotonicMs() - start));
  const firstProbe = options.runsFromMemory === true ? 1 : 0;
  for (let attempt = 0, leftMs = options.timeoutMs; leftMs > 0; attempt += 1, leftMs = remainingMs()) {
    if (attempt === firstProbe || (attempt >= loginsWithoutProbe && !noServerPattern.test(lastError))) {
      const until = attempt === firstProbe ? 'answer' : 'greeting';
      const banner = await waitForBanner(target.port, { ...options, clock, timeoutMs: leftMs, until });
      if (options.signal.aborted)
        return fail(failure('interrupted', { command: 'waiting for the guest', leaves: 'machines' }));
      if (banner !== 'greeted' && !(banner === 'closed' && until === 'answer')) {
        lastError = probeFailureMessages[banner];
        isPortRefused = banner === 'refused';
        break;
      }
    }
    const timeoutMs = Math.max(1000, Math.min(loginTimeoutMs, remainingMs()));
    const graceMs = Math.max(0, Math.min(maxLoginMs, remainingMs()) - timeoutMs);
    const checked = await logIn(deps, target, { ...options, timeoutMs, graceMs, isFast: attempt < firstProbe });
    const retry = checked.ok ? undefined : checked.failures.find((each) => each.reason === 'guest_not_ready');
    if (retry === undefined) return checked;
    // The deadline can cut the last login short, which must not hide the answer to the earlier ones.
    if (attempt > 0 && retry.waitedMs !== null && timeoutMs < loginTimeoutMs) break;
    ({ lastError, lockout } = retry);
    // Only a login that timed out reports how long it waited.
    if (retry.waitedMs !== null) loginTimeoutMs = Math.min(target.bootTimeoutMs ?? maxLoginMs, 2 * loginTimeoutMs);
    let delayMs = retryDelayMs(clock.monotonicMs() - start);
    if (lastError.includes(refusalMessage)) {
      if (firstRefusalMs !== undefined) delayMs = Math.min(refusedPauseMs, Math.ceil(remainingMs()));
      firstRefusalMs ??= clock.monotonicMs();
      if (clock.monotonicMs() - firstRefusalMs > (target.bootTimeoutMs ?? maxRefusedMs)) break;
    }
    await clock.sleep(delayMs, options.signal);
  }
  return fail(
    failure('guest_not_ready', {
      node: target.name,
      waitedMs: Math.round(clock.monotonicMs() - start),
      lastError,
      ...(!isPortRefused && { bootTimedOut: true, lockout }),
    }),
  );
}

function retryDelayMs(elapsedMs: number): number {
  return Math.min(maxRetryDelayMs, Math.max(minRetryDelayMs, Math.round(elapsedMs * retryFraction)));
}

async function logIn(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { work, ...limits }: LoginOptions,
): Promise<Result<ReadyGuest>> {
  if (work !== undefined) return checkAndRunScript(deps, target, { ...limits, work });
  const checked = await checkGuest(deps, target, limits);
  return checked.ok ? ok({ info: checked.value, scriptResult: null }) : checked;
}

interface SessionOptions extends LoginOptions {
  readonly work: OnReadyScript;
}

/**
 * Verifies the guest's identity and runs a script in one session, since a second login costs a slow guest half a
 * second. The timeout and any failure concern only the check. The script's result is returned in the value.
 */
export async function checkAndRunScript(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: SessionOptions,
): Promise<Result<ReadyGuest>> {
  const { timeoutMs, work } = options;
  const startedMs = Date.parse(deps.clock.now());
  const session = await openSession(deps, target, options);
  const check = await session.waitForCheck();
  if (check === 'timeout') {
    await session.close();
    return notReady(target, timeoutMs, 'ssh did not finish in time');
  }
  if (check === 'ended') return toCheckFailure(target, timeoutMs, await session.ended);
  // Any time during the login normally counts as correct. After a load, the slow login would hide the guest's pause.
  const earliestMs = options.runsFromMemory === true ? Date.parse(deps.clock.now()) : startedMs;
  const info = verifyCheckOutput(deps, target, check.stdout, earliestMs);
  if (!info.ok) {
    await session.close();
    return info;
  }
  const input = await prepareInput(work, info.value, session);
  if (input === null) return ok({ info: info.value, scriptResult: null });
  session.send(await buildScriptPayload(deps, { ...work, stdin: input }));
  return ok({ info: info.value, scriptResult: toScriptResult(target, work, extractScriptOutput(await session.ended)) });
}

/** Ends the session if there is no script to run, or if computing its input throws. */
async function prepareInput(work: OnReadyScript, info: GuestInfo, session: Session): Promise<string | null> {
  let input: string | null = null;
  try {
    input = await work.input(info);
    return input;
  } finally {
    if (input === null) await session.skipScript();
  }
}

function extractScriptOutput(result: Result<ProgramOutput>): Result<ProgramOutput> {
  return result.ok ? ok({ ...result.value, stdout: outputAfterCheck(result.value.stdout) ?? '' }) : result;
}

/** An ssh process that prints the identity check and then waits for a script on its standard input. */
interface Session {
  readonly waitForCheck: () => Promise<{ readonly stdout: string } | 'ended' | 'timeout'>;
  readonly send: (bytes: Uint8Array) => void;
  readonly ended: Promise<Result<ProgramOutput>>;
  readonly close: () => Promise<void>;
  /** Ends the session in a way that keeps its login. */
  readonly skipScript: () => Promise<void>;
}

async function openSession(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { work, signal, timeoutMs, graceMs = 0, isFast = false }: SessionOptions,
): Promise<Session> {
  const command = checkAndRunCommand(await readGuestScript(deps, 'run-script'));
  const closing = new AbortController();
  const input = createDeferred<Uint8Array>();
  const check = createDeferred<{ readonly stdout: string }>();
  let socket: string | undefined;
  const ended = runAndKeepLogin(deps, target, (connected) => {
    socket = connected.control?.socket;
    return {
      ...sshRequest(deps, connected, command, { connectTimeoutSeconds: Math.ceil(timeoutMs / 1000), isFast }),
      stdin: input.promise,
      timeoutMs: timeoutMs + graceMs + scriptSessionTimeoutMs(work),
      maxStdoutBytes,
      onLine: collectUntilMarker(check.resolve),
      signal: AbortSignal.any([signal, closing.signal]),
    };
  });
  const within = async <T>(limitMs: number, outcome: Promise<T>): Promise<T | 'timeout'> => {
    const timer = new AbortController();
    const timeout = deps.clock.sleep(limitMs, timer.signal).then(() => 'timeout' as const);
    const first = await Promise.race([outcome, timeout]);
    timer.abort();
    return first;
  };
  const close = async (): Promise<void> => {
    closing.abort();
    await ended;
  };
  return {
    async waitForCheck() {
      const outcome = Promise.race([check.promise, ended.then(() => 'ended' as const)]);
      const first = await within(timeoutMs, outcome);
      // ssh creates its control socket after authentication.
      return first === 'timeout' && socket !== undefined && existsSync(socket) ? within(graceMs, outcome) : first;
    },
    send: input.resolve,
    ended,
    close,
    async skipScript() {
      input.resolve(new Uint8Array());
      if ((await within(skipTimeoutMs, ended)) === 'timeout') await close();
    },
  };
}

/** Returns a line handler that reports the standard output up to the marker that ends the identity check. */
function collectUntilMarker(
  resolve: (output: { readonly stdout: string }) => void,
): NonNullable<ProgramRequest['onLine']> {
  const lines: string[] = [];
  let done = false;
  return (line, from) => {
    if (done || from === 'stderr') return;
    done = line === checkEndMarker;
    if (done) resolve({ stdout: withoutStartupOutput(lines.join('\n')) });
    else lines.push(line);
  };
}
