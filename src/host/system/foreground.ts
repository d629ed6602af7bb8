// Runs a program in the place of this process: with its standard streams, its terminal and its Ctrl-C.
import { constants } from 'node:os';
import { basename } from 'node:path';
import { isatty } from 'node:tty';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { type ForegroundRequest, spawnInForeground, waitForGroupSignal } from './exec.ts';

/** Returns the exit status as a shell reports it. Fails with `command_failed` after the timeout. */
export async function runInForeground(request: ForegroundRequest): Promise<Result<number>> {
  const name = basename(request.executable);
  if (request.signal.aborted) return fail(failure('interrupted', { command: name }));
  const { child } = await spawnInForeground(request);

  const listeners = process.listeners('SIGINT');
  const interrupt = new AbortController();
  const onInterrupt = (): void => {
    interrupt.abort();
    // A terminal sends the signal to both processes.
    if (![0, 1, 2].some(isatty)) child.kill('SIGINT');
  };
  process.on('SIGINT', onInterrupt);
  for (const listener of listeners) process.off('SIGINT', listener);
  const exit = await child;
  if (exit.failed) await waitForGroupSignal(interrupt.signal);
  for (const listener of listeners) process.on('SIGINT', listener);
  process.off('SIGINT', onInterrupt);
  // A program that has continued after Ctrl-C, as a debugger does, was not interrupted.
  if (exit.failed && interrupt.signal.aborted) process.emit('SIGINT', 'SIGINT');

  const status = exit.signal === undefined ? exit.exitCode : 128 + constants.signals[exit.signal];
  if (status !== undefined && !exit.timedOut) return ok(status);
  const outcome = { exitStatus: null, signal: null, timedOut: exit.timedOut, stderr: exit.code ?? '' };
  return fail(failure('command_failed', { command: { name, argv: [request.executable], ...outcome } }));
}
