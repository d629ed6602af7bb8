// Chooses the old VMs that a recreate parks instead of shutting them down. A parked VM is paused and holds no host
// port. It ends once its replacement runs, and a rollback continues it with all of its memory.
import type { NodeName } from '../../core/base/primitives.ts';
import { givenUpDisks } from '../../core/plan/actions.ts';
import { vmFaults } from '../../core/plan/vm-faults.ts';
import { leavesNoData, persistentDisks } from '../../core/state/disks.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import type { Assessment } from './host.ts';
import type { NodeNeed } from './needs.ts';
import type { NewInstances } from './new-instances.ts';

/** Covers QEMU's own memory, which under TCG includes the translated code. */
const overheadBytes = 256 * 2 ** 20;

/** Only a replacement that continues from memory is ready so soon that the shutdown matters. */
export async function chooseNodesToPark(
  ports: EnginePorts,
  { state, plan, needs }: Assessment,
  instances: NewInstances,
): Promise<ReadonlySet<NodeName>> {
  const chosen = new Set<NodeName>();
  const copies = needs.filter(({ name, need }) => need === 'replace' && Boolean(instances.get(name)?.origin?.memory));
  if (copies.length === 0 || !state?.lab || plan?.takenAddresses.length !== 0) return chosen;
  if (state.lab.runtime.network === 'bridge' || !fitsBesideOldVms(ports, instances)) return chosen;
  for (const node of copies) if (await canPark(ports, node)) chosen.add(node.name);
  return chosen;
}

function fitsBesideOldVms({ resources }: EnginePorts, instances: NewInstances): boolean {
  const { availableBytes, belowLimitBytes = Infinity } = resources.memory();
  const neededBytes = [...instances.values()].reduce((sum, { spec }) => sum + spec.memoryBytes + overheadBytes, 0);
  return neededBytes <= Math.min(availableBytes, belowLimitBytes);
}

/** A guest must shut down if anything that it writes to outlives it. */
async function canPark({ hypervisor, layout }: EnginePorts, { record, grant, vm }: NodeNeed): Promise<boolean> {
  if (record?.phase !== 'committed' || record.sshPort === null || vm !== 'running') return false;
  // Once paused, the VM would seem to match its saved memory.
  if (record.suspended !== undefined) return false;
  // Only a stop removes faults, and the flush before the pause would wait for them.
  if (vmFaults(record).length > 0) return false;
  const givenUp = new Set(givenUpDisks(grant).map(({ diskUuid }) => diskUuid));
  const deletePersistent = persistentDisks(record).every(({ diskUuid }) => givenUp.has(diskUuid));
  if (!leavesNoData(record, { deletePersistent })) return false;
  // A VM that cannot list its forwards cannot close them either.
  return (await hypervisor.listForwards(vmTarget(layout, record), record.sshPort)).ok;
}
