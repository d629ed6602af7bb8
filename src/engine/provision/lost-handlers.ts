// Records the handlers that a run of Ansible has lost or made up for, and warns about them.
import {
  type HandlerOnHost,
  type HandlerRun,
  listLostHandlers,
  recordLostHandlers,
} from '../../core/ansible/lost-handlers.ts';
import { describeFailures } from '../../core/errors/catalog.ts';
import type { Result } from '../../core/errors/result.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { withLock } from '../runtime/lock.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Another command can hold the lock for minutes, and the user may have pressed Ctrl-C already. */
const lockTimeoutMs = 30_000;

/**
 * Returns the handlers that the hosts of the run lack. It also follows an interrupted run, and takes the lock only to
 * change the record. Ansible has run, so an error must not hide its outcome.
 */
export async function trackHandlers(ports: EnginePorts, run: HandlerRun): Promise<readonly HandlerOnHost[]> {
  const read = await ports.store.read();
  const state = read.ok ? read.value : null;
  const lost = listLostHandlers(state, run);
  const recorded = state === null || recordLostHandlers(state, run) === state ? read : await commit(ports, run);
  announceLostHandlers(ports.events, { lost, hasSucceeded: run.hasSucceeded }, recorded);
  return lost;
}

/** `recorded` is the outcome of updating the state. */
export function announceLostHandlers(
  events: EnginePorts['events'],
  { lost, hasSucceeded }: Pick<HandlerRun, 'lost' | 'hasSucceeded'>,
  recorded: Result<unknown>,
): void {
  if (!recorded.ok) {
    const text = `paddock: cannot update the record of lost handlers: ${describeFailures(recorded.failures)}`;
    events.emit({ kind: 'note', text });
  }
  if (lost.length > 0)
    events.emit({ kind: 'warning', node: null, warning: warning('handlers_lost', { lost, hasSucceeded }) });
}

function commit(ports: EnginePorts, run: HandlerRun): Promise<Result<unknown>> {
  return withLock(ports, { command: 'ansible-playbook', signal: AbortSignal.timeout(lockTimeoutMs) }, (session) =>
    session.commit((state) => recordLostHandlers(state, run)),
  );
}
