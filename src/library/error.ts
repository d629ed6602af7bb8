// The library's error class.
import type { Reason } from '../core/errors/result.ts';
import type { WorkerError } from '../operations/worker-protocol.ts';
import type * as Public from './public-api.ts';

export class PaddockError extends Error implements Public.PaddockError {
  override readonly name = 'PaddockError';
  readonly reason: string;
  readonly failures: readonly Public.Failure[];
  readonly next: readonly string[];

  constructor({ reason, failures, next }: WorkerError, options?: ErrorOptions) {
    const messages = failures.map(({ message, command, console = [] }) =>
      [message, ...console, command?.stderr ?? ''].join('\n').trimEnd(),
    );
    super([...new Set(messages)].join('\n'), options);
    this.reason = reason;
    this.failures = failures;
    this.next = next;
  }
}

/** A failure that arises in the caller's process. */
export function localError(reason: Reason, message: string, options?: ErrorOptions): PaddockError {
  return new PaddockError({ reason, failures: [{ reason, message, nodes: [] }], next: [] }, options);
}

export function interruptedError(command: string, signal: AbortSignal): PaddockError {
  return localError('interrupted', `${command} was interrupted`, { cause: signal.reason });
}

/** Converts an exception of `work` into a PaddockError. */
export async function attempt<T>(reason: Reason, problem: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    throw localError(reason, `${problem}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
  }
}
