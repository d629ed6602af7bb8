// Makes the record of a running guest, in one SSH session.
import { createDeferred } from '../../core/base/primitives.ts';
import type { SystemRecord } from '../../core/changes/record.ts';
import { Survey } from '../../core/changes/survey.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { readSudoRefusal } from '../../core/guest/lockout.ts';
import { sanitizeGuestMessage } from '../../core/guest/results.ts';
import { fastShell } from '../../core/guest/shell.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const timeoutMs = 60 * 60_000;
const quietWaitMs = 15_000;
const maxOutputLength = 400 * 2 ** 20;
const maxErrorLength = 4096;

interface SurveyRequest {
  readonly earlier: SystemRecord | undefined;
  /** Receives the length of the output so far. The guest waits until the promise resolves. */
  readonly onGrowth: (length: number) => Promise<void>;
  readonly signal: AbortSignal;
}

export async function surveyGuest(
  { guest, identifiers, clock, events }: EnginePorts,
  target: GuestTarget,
  { earlier, onGrowth, signal }: SurveyRequest,
): Promise<Result<SystemRecord>> {
  const [node, script] = [target.name, 'survey'] as const;
  const { promise: finalInput, resolve: reply } = createDeferred<string>();
  const survey = new Survey(target.uuid, identifiers.token(), earlier, reply);
  const [session, timeout] = [new AbortController(), AbortSignal.timeout(timeoutMs)];
  const waiting = clock.sleep(quietWaitMs, session.signal).then(() => {
    if (!session.signal.aborted) events.emit({ kind: 'waiting', node, what: 'the record of the guest', timeoutMs });
  });
  let [stderr, length] = ['', 0];
  const exit = await guest.capture(target, {
    command: ['sudo', '-n', ...fastShell('exec sh -s')],
    isInternal: true,
    stdin: new TextEncoder().encode((await guest.readScript(script)) + survey.call),
    finalInput,
    signal: AbortSignal.any([signal, session.signal, timeout]),
    onOutput({ from, text }) {
      length += text.length;
      if (length > maxOutputLength) session.abort();
      else if (from === 'stdout') survey.read(text);
      else stderr = (stderr + text).slice(-maxErrorLength);
      return onGrowth(length);
    },
  });
  session.abort();
  await waiting;
  if (survey.isComplete) return ok(survey.record);
  if (signal.aborted) return fail(failure('interrupted', { command: 'changes' }));
  if (timeout.aborted) return fail(failure('guest_script_late', { node, script, timeoutMs }));
  if (!exit.ok && length <= maxOutputLength) return exit;
  const detail = exit.ok ? sanitizeGuestMessage(stderr) || 'the connection ended' : 'its output is too large';
  if (survey.record.sections.size > 0)
    return fail(failure('guest_script_cut_off', { node, script, detail, connectionLost: exit.ok }));
  return fail(failure('guest_script_refused', { node, script, detail, lockout: readSudoRefusal(target.user, stderr) }));
}
