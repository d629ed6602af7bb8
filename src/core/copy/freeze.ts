// Describes the saved nodes of a snapshot as a frozen lab.
import type { Sha256, Uuid } from '../base/primitives.ts';
import { withoutComment } from '../guest/ssh.ts';
import { type FrozenKind, frozenFileName } from '../state/frozen-files.ts';
import type { LabState, NodeRecord } from '../state/model.ts';
import { instanceIdOf } from '../state/origin.ts';
import { withAttempt, withResult } from '../state/provisioning.ts';
import type { LabSnapshot, SavedMemory, SavedNode } from '../state/saved-vm.ts';
import { hasSavedShares, revertNode } from '../state/snapshots.ts';
import type { FrozenLab, FrozenNode } from './model.ts';

export interface FreezeInputs {
  readonly state: LabState;
  readonly snapshot: LabSnapshot;
  /** With `disks`, saved memory is left out. */
  readonly contents: 'memory' | 'disks';
  /** The public login key of the lab. */
  readonly loginKey: string;
  readonly sha256: Sha256;
}

/** Describes the instances with these UUIDs, which must be part of the snapshot. */
export function describeFrozenLab(inputs: FreezeInputs, uuids: readonly Uuid[]): FrozenLab {
  const { lab } = inputs.state;
  if (lab === null) throw new Error('the state has no lab');
  const saved = inputs.snapshot.nodes.filter(({ uuid }) => uuids.includes(uuid));
  const isCopied = (node: string | null): boolean => saved.some(({ name }) => name === node);
  const seeds = saved.map(({ name }) => inputs.state.nodes[name]?.macSeed ?? lab.id);
  const [macSeed = lab.id] = seeds;
  return {
    envelope: lab.envelope,
    runtime: lab.runtime,
    control: isCopied(lab.control) ? lab.control : null,
    ...(lab.groups && { groups: lab.groups.map(({ name, nodes }) => ({ name, nodes: nodes.filter(isCopied) })) }),
    ...(lab.serverAddresses && { serverAddresses: lab.serverAddresses }),
    ...(lab.loopbackPorts && { loopbackPorts: lab.loopbackPorts }),
    macSeed,
    nodes: saved.map((node, index) => {
      const own = seeds[index] ?? macSeed;
      return { ...describeFrozenNode(inputs, node), ...(own !== macSeed && { macSeed: own }) };
    }),
  };
}

export function describeFrozenNode(inputs: FreezeInputs, saved: SavedNode): FrozenNode {
  const { snapshot, loginKey, sha256 } = inputs;
  const reverted = revertNode(inputs.state, saved, sha256);
  const record = reverted.nodes[saved.name];
  const applied = reverted.lab?.applied[saved.name];
  if (record?.uuid !== saved.uuid || applied === undefined || record.machine === null || record.image === null)
    throw new Error(`${saved.name} cannot be frozen`);
  const name = (kind: FrozenKind, part = ''): string =>
    frozenFileName(kind, sha256([saved.uuid, snapshot.name, snapshot.createdAt, part].join(' ')));
  const hostKey = record.hostKey.outputs.publicKey;
  const { provisioning } = withoutAttempt(record, snapshot);
  const memory = copiedMemory(record, saved, inputs.contents);
  return {
    applied,
    labSettings: record.labSettings,
    machine: record.machine,
    image: { selector: record.image.selector, digest: record.image.digest },
    instanceId: instanceIdOf(record),
    wasRunning: saved.wasRunning,
    // A layer has no internal snapshots.
    disks: saved.disks.map(({ disk, sizeBytes, marks: { resetSnapshot: _, ...marks } }) => ({
      disk,
      sizeBytes,
      marks,
      file: name('layer', disk ?? '/'),
    })),
    firmwareVars: record.machine.firmware === 'uefi' ? name('firmwareVars') : null,
    userData: record.spec.userDataSha256 === null ? null : name('userData'),
    memory:
      memory === null || typeof hostKey !== 'string'
        ? null
        : { file: name('memory'), saved: memory, loginKey: name('loginKey'), hostKey },
    revokedKeys: [...new Set([...(record.origin?.revokedKeys ?? []), withoutComment(loginKey)])].slice(-maxRevokedKeys),
    loginUid: record.seed.outputs.loginUid ?? null,
    firstShareTag: record.firstShareTag ?? 0,
    ...(provisioning && { provisioning }),
    ...(record.hasImageOverride && { hasImageOverride: true }),
    ...(record.bootTimeoutSeconds !== undefined && { bootTimeoutSeconds: record.bootTimeoutSeconds }),
    ...(record.guestSshPorts && { guestSshPorts: record.guestSshPorts }),
  };
}

/** A copy has the current shares of its source, so it cannot use memory that was saved with others. */
export function copiedMemory(
  record: NodeRecord,
  { memory }: SavedNode,
  contents: FreezeInputs['contents'],
): SavedMemory | null {
  return contents === 'memory' && memory !== null && hasSavedShares(record, memory) ? memory : null;
}

/** A guest accepts an older key only if this many copies in a row were never started. */
const maxRevokedKeys = 16;

/** An open attempt belongs to a command of the source, so the copy cannot learn how the step ended. */
function withoutAttempt(record: NodeRecord, { createdAt }: LabSnapshot): NodeRecord {
  const attempt = record.provisioning?.attempt;
  if (attempt === undefined) return record;
  const { step, digest } = attempt;
  return withResult(withAttempt(record, null), { step, digest, status: 'unknown', at: createdAt });
}
