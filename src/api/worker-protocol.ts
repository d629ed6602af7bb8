// The messages between the library and the worker process that runs one of its calls.
import type { DisplayEvent } from '../core/events.ts';

export interface WorkerRequest {
  /** A name from the command table, or null to only select the lab. */
  readonly command: string | null;
  /** Already parsed, so that an argument is never mistaken for an option. */
  readonly arguments: readonly string[];
  readonly options: { readonly [name: string]: string | boolean | undefined };
  readonly cwd: string;
  readonly home: string | null;
  readonly lab: string | null;
  /** The working directory selected `lab` when it was opened. The caller did not name it. */
  readonly labInferred?: boolean;
  /** True if the caller answers `confirm` messages. */
  readonly canApprove: boolean;
}

export type CallerMessage =
  | { readonly kind: 'request'; readonly request: WorkerRequest }
  | { readonly kind: 'answer'; readonly approved: boolean }
  | { readonly kind: 'abort' };

export type WorkerMessage =
  | { readonly kind: 'event'; readonly event: DisplayEvent }
  | { readonly kind: 'confirm'; readonly command: string; readonly lines: readonly string[] }
  | WorkerReply;

export type WorkerReply =
  | { readonly kind: 'result'; readonly document: unknown }
  | { readonly kind: 'failed'; readonly error: WorkerError };

export interface WorkerError {
  readonly reason: string;
  readonly failures: readonly {
    readonly reason: string;
    readonly message: string;
    readonly nodes: readonly string[];
    /** The external program that failed. */
    readonly command?: { readonly stderr: string } | null;
  }[];
  readonly next: readonly string[];
}
