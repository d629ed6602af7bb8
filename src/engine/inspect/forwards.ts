// A read-only check that the recorded port forwards of a running VM still work. The process that serves them can die.
import type { NodeRecord } from '../../core/state/model.ts';
import { activeForwards, formatForwards } from '../../core/state/queries.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

type ForwardPorts = Pick<EnginePorts, 'hypervisor' | 'layout'>;

/** The forwards that work. A VM that cannot be asked is assumed to have the recorded ones, as it cannot be repaired. */
export async function workingForwards(
  { hypervisor, layout }: ForwardPorts,
  record: NodeRecord,
): Promise<readonly string[]> {
  const listed =
    record.sshPort === null ? null : await hypervisor.listForwards(vmTarget(layout, record), record.sshPort);
  return listed?.ok === true ? formatForwards(listed.value) : activeForwards(record);
}

export async function forwardWarnings(ports: ForwardPorts, record: NodeRecord): Promise<readonly Warning[]> {
  const recorded = activeForwards(record);
  const working = new Set(recorded.length === 0 ? [] : await workingForwards(ports, record));
  const forwards = recorded.filter((forward) => !working.has(forward));
  return forwards.length === 0 ? [] : [warning('forwards_closed', { node: record.name, forwards })];
}
