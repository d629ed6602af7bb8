// Describes a node's NICs to qemu/guest/set-up-nics.sh.
import type { Sha256, Uuid } from '../base/primitives.ts';
import { addedNics, nodeMac } from '../spec/devices.ts';
import type { NodeRecord } from '../state/model.ts';

/**
 * Part of the digest of the address stage, so that a node whose files an earlier release wrote runs the stage once more.
 * Changes together with NICS_REVISION in the script.
 */
export const nicFilesRevision = 'revision 2';

/** One line per NIC except the management NIC. Empty if cloud-init's own configuration is sufficient. */
export function nicLines(
  record: NodeRecord,
  { labId, sha256 }: { readonly labId: Uuid | undefined; readonly sha256: Sha256 },
): readonly string[] {
  const { address, nics, interface: name } = record.spec;
  if (nics === undefined && name === undefined) return [];
  if (labId === undefined) throw new Error('the state has no lab');
  const inventory = { mac: nodeMac(record, 'private', { labId, sha256 }), name, addresses: [`${address}/24`] };
  return [inventory, ...addedNics(record, { labId, sha256 })].map((nic) =>
    ['nic', nic.mac, nic.name ?? '-', ...nic.addresses].join(' '),
  );
}
