// Receives the signals of this process. They stop a command at its next safe point, or go to its jobs in the guests.
import { setMaxListeners } from 'node:events';
import { closeSync, fstatSync, readSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isatty } from 'node:tty';

export interface JobListener {
  /** Receives SIGQUIT, and the signals that follow the one that has aborted the command. `detach` leaves the job. */
  readonly onSignal: (name: string) => void;
  /** Called before this process stops for SIGTSTP. With `handled`, the listener calls `suspendProcess` when it is ready. */
  readonly onSuspend?: () => Promise<unknown> | 'handled';
  readonly onResume?: () => void;
}

/** The programs that a listener has started continue while this process is stopped. */
const suspendDelayMs = 300;

const jobs = new Set<JobListener>();

export function handleSignals(): AbortController {
  const stop = new AbortController();
  // `list` opens every lab with this signal.
  setMaxListeners(0, stop.signal);
  let interrupts = 0;
  // A signal stops the command at its next safe point and leaves the VMs running.
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(name, () => {
      if (name === 'SIGHUP' && isUnderNohup()) return;
      if (name === 'SIGINT') interrupts += 1;
      // A second Ctrl-C exits immediately, unless it must first end a job. The next command recovers as after a crash.
      if (name === 'SIGINT' && stop.signal.aborted && (jobs.size === 0 || interrupts > 2)) process.exit(130);
      if (stop.signal.aborted) signalJobs(name);
      else stop.abort(name);
    });
  }
  // Without a listener, a closed pipe or terminal (EPIPE, EIO) would kill the process in the middle of a change.
  process.stdout.on('error', () => undefined);
  process.stderr.on('error', () => undefined);
  return stop;
}

export function signalJobs(name: string): void {
  for (const job of jobs) job.onSignal(name);
}

/** Returns the function that removes the listener. Without one, SIGQUIT and SIGTSTP have their default effects. */
export function addJobListener(listener: JobListener): () => void {
  if (jobs.size === 0) process.on('SIGQUIT', signalJobs).on('SIGTSTP', onStopSignal);
  process.off('exit', releaseTerminal).on('exit', releaseTerminal);
  jobs.add(listener);
  return () => {
    jobs.delete(listener);
    if (jobs.size === 0) process.off('SIGQUIT', signalJobs).off('SIGTSTP', onStopSignal);
  };
}

/** Stops this process or its whole group as Ctrl-Z would, and returns when it continues. */
export function suspendProcess(scope: 'process' | 'group'): void {
  process.off('SIGTSTP', onStopSignal);
  process.kill(scope === 'group' ? 0 : process.pid, 'SIGTSTP');
  if (jobs.size > 0) process.on('SIGTSTP', onStopSignal);
}

/**
 * Sends SIGINT when this process exits. With `dies`, that ends this process, because a shell stops its loop only then, and
 * not for the status 130. With `group`, the rest of the job gets the Ctrl-C that a terminal in raw mode has kept from it.
 */
export function interruptAtExit(scope: 'process' | 'group', { dies }: { readonly dies: boolean }): void {
  process.once('exit', () => {
    if (dies) process.removeAllListeners('SIGINT');
    process.kill(scope === 'group' ? 0 : process.pid, 'SIGINT');
  });
}

/** Node forgets that a signal was ignored. The shell names its command in `_`, and GNU nohup makes the input unreadable. */
function isUnderNohup(): boolean {
  if (basename(process.env['_'] ?? '') === 'nohup') return true;
  try {
    if (!isatty(0) && fstatSync(0).rdev === statSync('/dev/null').rdev) readSync(0, Buffer.alloc(1));
    return false;
  } catch (error) {
    return error instanceof Error && 'code' in error && error.code === 'EBADF';
  }
}

/** At its exit, Node gives an open terminal the settings that it had at the start, which may be another job's. */
function releaseTerminal(): void {
  for (const descriptor of [0, 1, 2]) if (isatty(descriptor)) closeSync(descriptor);
}

function onStopSignal(): void {
  void suspendWithJobs();
}

async function suspendWithJobs(): Promise<void> {
  const pending = [...jobs].map((job) => job.onSuspend?.() ?? Promise.resolve());
  if (pending.includes('handled')) return;
  // The rest of the shell's job has already stopped, so the user can continue it during the wait.
  const state = { hasContinued: false };
  const onContinue = (): void => {
    state.hasContinued = true;
  };
  process.on('SIGCONT', onContinue);
  await Promise.race([Promise.all(pending.filter((each) => each !== 'handled')), sleep(suspendDelayMs)]);
  process.off('SIGCONT', onContinue);
  if (!state.hasContinued) suspendProcess('process');
  for (const job of jobs) job.onResume?.();
}
