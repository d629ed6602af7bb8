// Builds the state of a lab that is a copy of a frozen lab, and tells which frozen files its nodes still need.
import type { Instant, Uuid } from '../base/primitives.ts';
import { inheritedKeys } from '../guest/wake.ts';
import type { NodeRecord } from '../state/model.ts';
import { newNodeRecord } from '../state/nodes.ts';
import type { Origin } from '../state/origin.ts';
import { isDiskResource, mapResources, withOutputs } from '../state/resources.ts';
import type { FrozenNode } from './model.ts';

interface NewIdentity {
  readonly newUuid: () => Uuid;
  readonly createdAt: Instant;
  readonly sshPort: number;
  readonly macSeed: Uuid;
  /** The absolute path of the base image. */
  readonly imagePath: string;
}

/** The state entry of a copied node. As for any new node, all resources are pending. */
export function copiedNodeRecord(node: FrozenNode, { newUuid, macSeed, imagePath, ...own }: NewIdentity): NodeRecord {
  const { applied, labSettings, machine, firstShareTag, provisioning, bootTimeoutSeconds } = node;
  const fresh = newNodeRecord({
    ...own,
    spec: applied.spec,
    uuid: newUuid(),
    labSettings,
    machine,
    image: { ...node.image, path: imagePath },
    diskUuids: Object.fromEntries(applied.spec.disks.map(({ id }) => [id, newUuid()])),
    retained: [],
  });
  const marked = mapResources(fresh, (resource) => {
    if (resource.kind === 'guest') return withOutputs(resource, { rekeyDue: true });
    const frozen = isDiskResource(resource) ? node.disks.find(({ disk }) => disk === resource.disk) : undefined;
    return frozen === undefined ? resource : withOutputs(resource, frozen.marks);
  });
  return {
    ...marked,
    origin: { ...originOf(node), ...(applied.protect && { wasProtected: true }) },
    macSeed: node.macSeed ?? macSeed,
    ...(firstShareTag > 0 && { firstShareTag }),
    ...(provisioning && { provisioning }),
    ...(node.hasImageOverride && { hasImageOverride: true }),
    ...(bootTimeoutSeconds !== undefined && { bootTimeoutSeconds }),
    ...(node.guestSshPorts && { guestSshPorts: node.guestSshPorts }),
  };
}

function originOf({ instanceId, firmwareVars, userData, memory, revokedKeys, loginUid, disks }: FrozenNode): Origin {
  const rootLayer = disks.find(({ disk }) => disk === null)?.file;
  if (rootLayer === undefined) throw new Error('a frozen node has no root disk');
  const dataLayers = Object.fromEntries(disks.flatMap(({ disk, file }) => (disk === null ? [] : [[disk, file]])));
  return { instanceId, firmwareVars, userData, memory, revokedKeys, loginUid, rootLayer, dataLayers };
}

/** The layer of a data disk can be needed for longer, because the disk can outlive the node. */
export function neededFrozenFiles(record: NodeRecord): readonly string[] {
  const { origin, phase, rootDisk } = record;
  if (origin === undefined || phase === 'destroyed' || rootDisk.state === 'destroyed') return [];
  const forCreation = [origin.firmwareVars, origin.userData, origin.memory?.file];
  const names = [
    origin.rootLayer,
    ...Object.values(origin.dataLayers),
    inheritedKeys(record)?.loginKey,
    ...(phase === 'creating' ? forCreation : []),
  ];
  return names.filter((name) => typeof name === 'string');
}
