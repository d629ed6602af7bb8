// Allocates the identities of the instances that a plan creates.
import type { NodeName } from '../../core/base/primitives.ts';
import { type Result, ok } from '../../core/errors/result.ts';
import type { StoredImage } from '../../core/image/records.ts';
import { appliedNode } from '../../core/plan/desired.ts';
import { matchRetainedDisks } from '../../core/plan/disks.ts';
import type { Plan } from '../../core/plan/model.ts';
import { chooseFirmware } from '../../core/spec/vm.ts';
import { reattachableDisks } from '../../core/state/disks.ts';
import type { NodeRecord, LabState, ReplacementInstance, LabRecord } from '../../core/state/model.ts';
import { newNodeRecord } from '../../core/state/nodes.ts';
import type { Additions } from '../../core/state/operations.ts';
import { reservedPorts } from '../../core/state/queries.ts';
import { withEarlierHostLink } from '../inspect/network.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import type { Assessment } from './host.ts';
import { needsNewInstance } from './needs.ts';

/** The instances that an operation creates, either as new nodes or as replacements. */
export type NewInstances = ReadonlyMap<NodeName, NodeRecord>;

/** Chooses the UUIDs, SSH port and machine type of each new instance. A replacement keeps the node's SSH port. */
export async function allocateInstances(
  ports: EnginePorts,
  state: LabState,
  { needs, findings, plan }: Assessment,
): Promise<Result<NewInstances>> {
  const instances = new Map<NodeName, NodeRecord>();
  if (findings === null || plan === null) return ok(instances);
  const reserved = reservedPorts(
    state,
    needs.flatMap(({ forwards }) => forwards),
  );
  const macSeed = Object.values(state.nodes).find(({ phase }) => phase !== 'destroyed')?.macSeed;
  for (const { spec } of needs.filter(needsNewInstance).flatMap((node) => node.desired ?? [])) {
    const current = state.nodes[spec.name];
    const currentPort = current === undefined || current.phase === 'destroyed' ? null : current.sshPort;
    const sshPort = currentPort === null ? await ports.resources.freeLoopbackPort(reserved) : ok(currentPort);
    if (!sshPort.ok) return sshPort;
    reserved.push(sshPort.value);
    const image = findings.images.get(spec.name);
    if (image === undefined) throw new Error(`preflight found no image for ${spec.name}`);
    const record = newNodeRecord({
      spec,
      uuid: ports.identifiers.uuid(),
      createdAt: ports.clock.now(),
      labSettings: { envelope: plan.envelope, runtime: plan.runtime },
      machine: pinnedMachine(image, findings),
      image: { selector: spec.image, digest: image.digest, path: image.file },
      sshPort: sshPort.value,
      diskUuids: Object.fromEntries(spec.disks.map((disk) => [disk.id, ports.identifiers.uuid()])),
      retained: matchRetainedDisks(spec.disks, reattachableDisks(state, spec)).map(({ disk }) => disk),
    });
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
