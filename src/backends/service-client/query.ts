// Sends one call to a lab's service, and interprets the answer. `directory` is the lab's runtime directory.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Processes } from '../../ports/host.ts';
import {
  type Calls,
  type Message,
  type RequestOf,
  type ResultOf,
  serviceBuild,
  serviceSocket,
} from '../service-protocol/calls.ts';
import { sendRequest } from '../service-protocol/messages.ts';
import { findFormerHelpers, findServices } from './processes.ts';

/** For a call without whose answer a command fails. */
export const patienceMs = 30_000;

/** For a caller that only reports, and does not wait long. */
export const briefly = { timeoutMs: 3_000 } as const;

interface CallOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/** `absent`: nothing listens. `outdated`: the service is of another build. `silent`: the service may only be busy. */
export type Answer<T> =
  | { readonly kind: 'answered'; readonly value: T }
  | { readonly kind: 'failed'; readonly detail: string }
  | { readonly kind: 'absent' | 'outdated' | 'silent' };

export async function query<Name extends keyof Calls>(
  directory: string,
  name: Name,
  value: RequestOf<Name>,
  { timeoutMs = patienceMs, signal }: CallOptions = {},
): Promise<Answer<ResultOf<Name>>> {
  const request: Message = { protocol: serviceBuild(), name, value };
  const received = await sendRequest(serviceSocket(directory), request, timeoutMs, signal);
  if (received.kind !== 'message') return received;
  const reply = received.message as Message;
  if (reply.protocol !== request.protocol) return { kind: 'outdated' };
  if (reply.error !== undefined) return { kind: 'failed', detail: reply.error };
  return { kind: 'answered', value: reply.value as ResultOf<Name> };
}

/** True on proof that no service of this build listens. */
export function isMissing({ kind }: Answer<unknown>): boolean {
  return kind === 'absent' || kind === 'outdated';
}

/** Fails unless the service has carried out the call. */
export function resultOf<T>(
  answer: Answer<T>,
  directory: string,
  { processes }: { readonly processes: Processes },
): Result<T> {
  if (answer.kind === 'answered') return ok(answer.value);
  if (answer.kind === 'outdated') return fail(failure('service_outdated', {}));
  if (findFormerHelpers(directory, processes).length > 0) return fail(failure('network_outdated', {}));
  const pid = findServices(directory, processes)[0]?.pid ?? null;
  return fail(failure('service_failed', { pid, detail: answer.kind === 'failed' ? answer.detail : null }));
}
