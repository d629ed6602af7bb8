// Allocates the identities of the instances that a plan creates.
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import type { FrozenLab } from '../../core/copy/model.ts';
import { copiedNodeRecord } from '../../core/copy/records.ts';
import { type Result, ok } from '../../core/errors/result.ts';
import type { StoredImage } from '../../core/image/records.ts';
import { givenUpDisks } from '../../core/plan/actions.ts';
import { appliedNode } from '../../core/plan/desired.ts';
import { disksToKeep } from '../../core/plan/disks.ts';
import type { Plan } from '../../core/plan/model.ts';
import { keptOwner } from '../../core/shares/access.ts';
import { chooseFirmware } from '../../core/spec/vm.ts';
import type { NodeRecord, LabState, ReplacementInstance, LabRecord } from '../../core/state/model.ts';
import { newNodeRecord } from '../../core/state/nodes.ts';
import type { Additions } from '../../core/state/operations.ts';
import { reservedPorts } from '../../core/state/queries.ts';
import { withOutputs } from '../../core/state/resources.ts';
import { withEarlierHostLink } from '../inspect/network.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import type { Assessment } from './host.ts';
import { needsNewInstance } from './needs.ts';

/** The instances that an operation creates, either as new nodes or as replacements. */
export type NewInstances = ReadonlyMap<NodeName, NodeRecord>;

/**
 * Chooses the UUIDs, SSH port and machine type of each new instance. A replacement keeps the node's SSH port. The nodes
 * of `template` become copies, whose files must be in the lab already.
 */
export async function allocateInstances(
  ports: EnginePorts,
  state: LabState,
  { needs, findings, plan }: Assessment,
  template: FrozenLab | null = null,
): Promise<Result<NewInstances>> {
  const instances = new Map<NodeName, NodeRecord>();
  if (findings === null || plan === null) return ok(instances);
  const reserved = reservedPorts(
    state,
    needs.flatMap(({ forwards }) => forwards),
  );
  const existing = Object.values(state.nodes).filter(({ phase }) => phase !== 'destroyed');
  for (const { desired, grant } of needs.filter(needsNewInstance)) {
    if (desired === null) continue;
    const { spec } = desired;
    const current = existing.find(({ name }) => name === spec.name);
    const currentPort = current?.sshPort ?? null;
    const sshPort = currentPort === null ? await ports.resources.freeLoopbackPort(reserved) : ok(currentPort);
    if (!sshPort.ok) return sshPort;
    reserved.push(sshPort.value);
    const image = findings.images.get(spec.name);
    if (image === undefined) throw new Error(`preflight found no image for ${spec.name}`);
    const own = { createdAt: ports.clock.now(), sshPort: sshPort.value };
    const labSettings = { envelope: plan.envelope, runtime: plan.runtime };
    const frozen = template?.nodes.find(({ applied }) => applied.spec.name === spec.name);
    if (template !== null && frozen !== undefined) {
      // Forwards and protection are not in the key of a template, so they must come from this manifest.
      const node = { ...frozen, applied: appliedNode(desired), labSettings };
      const newUuid = (): Uuid => ports.identifiers.uuid();
      instances.set(
        spec.name,
        copiedNodeRecord(node, { ...own, newUuid, macSeed: template.macSeed, imagePath: image.file }),
      );
      continue;
    }
    const retained = disksToKeep(state, spec, givenUpDisks(grant));
    const fresh = newNodeRecord({
      ...own,
      spec,
      uuid: ports.identifiers.uuid(),
      labSettings,
      machine: pinnedMachine(image, findings),
      image: { selector: spec.image, digest: image.digest, path: image.file },
      diskUuids: Object.fromEntries(spec.disks.map((disk) => [disk.id, ports.identifiers.uuid()])),
      retained,
      owner: keptOwner(retained, current),
    });
    const record = spec.checkouts
      ? { ...fresh, guestSetup: withOutputs(fresh.guestSetup, { checkoutsDue: true }) }
      : fresh;
    const macSeed = (current ?? existing[0])?.macSeed;
    instances.set(spec.name, macSeed === undefined ? record : { ...record, macSeed });
  }
  return ok(instances);
}

function pinnedMachine(image: StoredImage, { host }: PreflightResult) {
  const [newest] = host.features.machines;
  if (newest === undefined) throw new Error('the feature probe found no machine type');
  return {
    type: newest,
    arch: image.arch,
    firmware: chooseFirmware(image.arch, image.boot),
    accelerator: host.accelerator.accelerator,
    acceleratorReason: host.accelerator.reason,
  };
}

/** The lab and the instances to record together with the operation. */
export async function additionsOf(
  ports: EnginePorts,
  { state, plan, needs }: Assessment,
  instances: NewInstances,
): Promise<Additions> {
  const created: NodeRecord[] = [];
  const replacements: ReplacementInstance[] = [];
  for (const { name, need, desired } of needs) {
    const record = instances.get(name);
    if (record === undefined || desired === null) continue;
    if (need === 'replace') replacements.push({ record, applied: appliedNode(desired) });
    else created.push(record);
  }
  return {
    lab: state?.lab ?? (plan && (await withEarlierHostLink(ports, newLab(ports, plan), null))),
    created,
    replacements,
  };
}

function newLab(ports: EnginePorts, plan: Plan): LabRecord {
  return {
    id: ports.identifiers.uuid(),
    createdAt: ports.clock.now(),
    envelope: plan.envelope,
    runtime: plan.runtime,
    control: plan.control,
    controlKey: null,
    applied: {},
  };
}
