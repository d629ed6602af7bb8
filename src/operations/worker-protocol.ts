// The calls between the library and a worker process, which runs one call at a time.
import type { DisplayEvent } from '../core/events.ts';
import type { OpenedLab } from '../lab/environment.ts';
import type { OperationName, RequestOf } from './call.ts';

export interface OperationCall<Name extends OperationName = OperationName> {
  readonly operation: Name;
  readonly request: RequestOf<Name>;
}

export interface WorkerRequest {
  /** Null only selects the lab. */
  readonly call: OperationCall | null;
  /** The manifest's path, or `-` for stdin. Absent to search for the manifest. */
  readonly file?: string | undefined;
  readonly cwd: string;
  readonly home: string | null;
  readonly lab: string | null;
  readonly remote: string | null;
  readonly opened?: OpenedLab;
  /** True if the caller answers `confirm`. */
  readonly canApprove: boolean;
  /** The worker may stay for another call. */
  readonly isShared?: boolean;
  /** The lab is purged if the caller exits. */
  readonly disposeOnExit?: boolean;
}

/** The argument of a worker that purges a temporary lab after its parent has exited. */
export interface ReapRequest extends Pick<WorkerRequest, 'cwd' | 'remote'> {
  readonly home: string;
  readonly ownerPid: number;
}

export interface WorkerFunctions {
  /** The worker exits after this answer, unless it `stays` for another call. */
  call(request: WorkerRequest): Promise<{ readonly reply: WorkerReply; readonly stays: boolean }>;
  /** The worker interrupts its call, if it has one, and exits. */
  abort(): void;
}

/** The worker uses these during a call. */
export interface CallerFunctions {
  notify(event: DisplayEvent): void;
  confirm(question: { readonly command: string; readonly lines: readonly string[] }): Promise<boolean>;
}

export type WorkerReply =
  | { readonly kind: 'result'; readonly json: unknown }
  | { readonly kind: 'failed'; readonly error: WorkerError };

export interface WorkerError {
  readonly reason: string;
  readonly failures: readonly {
    readonly reason: string;
    readonly message: string;
    readonly nodes: readonly string[];
    /** The external program that failed. */
    readonly command?: { readonly stderr: string } | null;
    readonly console?: readonly string[];
  }[];
  readonly next: readonly string[];
}
