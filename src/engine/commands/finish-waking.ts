// Does the work that `--no-wait` or an interruption left undone after saved memory was loaded.
import type { NodeName } from '../../core/base/primitives.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { EventSink } from '../../ports/host.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { runLifecycleCommand } from './lifecycle.ts';

/**
 * Reseeds running guests and sets their clocks before another command logs in. Shows no progress, except for a wait
 * for the lock. A failure only warns, because the login may be the way to repair the guest.
 */
export async function finishWaking(ports: EnginePorts, scope: readonly NodeName[], signal: AbortSignal): Promise<void> {
  const emit: EventSink['emit'] = (event) => {
    if (event.kind === 'warning' || (event.kind === 'waiting' && event.node === null)) ports.events.emit(event);
  };
  const request = { scope, force: false, yes: false, deletePersistent: false, expectPlan: null, signal };
  const change = { command: 'resume', request, onlySetup: true, confirm: null } as const;
  const report = await runLifecycleCommand({ ...ports, events: { emit } }, change);
  for (const node of scope) {
    const warnings = report.ok ? report.value.nodes.find(({ name }) => name === node)?.warnings : undefined;
    for (const each of warnings ?? [warning('reseed_pending', { node })])
      emit({ kind: 'warning', node, warning: each });
  }
}
