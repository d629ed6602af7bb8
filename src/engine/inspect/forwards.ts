// A read-only check that the recorded port forwards of a running VM still work. The process that serves them can die.
import type { NodeRecord } from '../../core/state/model.ts';
import { activeForwards, formatForwards } from '../../core/state/queries.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

type ForwardPorts = Pick<EnginePorts, 'hypervisor' | 'layout'>;

/** Empty if the VM cannot be asked, because its forwards could not be repaired either. */
export async function closedForwards(
  { hypervisor, layout }: ForwardPorts,
  record: NodeRecord,
): Promise<readonly string[]> {
  const recorded = activeForwards(record);
  if (recorded.length === 0 || record.sshPort === null) return [];
  const listed = await hypervisor.listForwards(vmTarget(layout, record), record.sshPort);
  if (!listed.ok) return [];
  const working = new Set(formatForwards(listed.value));
  return recorded.filter((forward) => !working.has(forward));
}

export async function forwardWarnings(ports: ForwardPorts, record: NodeRecord): Promise<readonly Warning[]> {
  const forwards = await closedForwards(ports, record);
  return forwards.length === 0 ? [] : [warning('forwards_closed', { node: record.name, forwards })];
}
