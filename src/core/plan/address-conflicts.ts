// Finds IP addresses that a node needs while another node (the holder) has them, and the commands that free them.
import type { NodeName } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import type { NodeRecord, LabState } from '../state/model.ts';
import { recordedPower } from '../state/power.ts';
import { type Warning, warning } from '../warnings/catalog.ts';
import type { TakenAddress } from './conflicts.ts';
import type { DesiredNode } from './model.ts';

export type HeldAddress = Omit<TakenAddress, 'next'>;

/** Finds desired addresses that another existing node holds. `desiredNodes` must cover the whole lab, regardless of scope. */
export function heldAddresses(desiredNodes: readonly DesiredNode[], nodes: LabState['nodes']): readonly HeldAddress[] {
  return desiredNodes.flatMap(({ spec: { name: node, address } }): readonly HeldAddress[] => {
    const holder = holderOf({ node, address }, nodes);
    if (holder === undefined) return [];
    const held = { node, address, holder: holder.name, freedBy: freedBy(holder, desiredNodes) };
    const isNew = (nodes[node]?.phase ?? 'destroyed') === 'destroyed';
    const isRename = isNew && held.freedBy === 'destroy' && holder.phase === 'committed';
    return [isRename ? { ...held, isRename } : held];
  });
}

function holderOf(
  { node, address }: Pick<HeldAddress, 'node' | 'address'>,
  nodes: LabState['nodes'],
): NodeRecord | undefined {
  const own = nodes[node];
  if (own !== undefined && own.phase !== 'destroyed' && own.address === address) {
    return nodes[sharedAddress(nodes, own)?.holder ?? ''];
  }
  return Object.values(nodes).find((record) => record.phase !== 'destroyed' && record.address === address);
}

function freedBy(holder: NodeRecord, desiredNodes: readonly DesiredNode[]): HeldAddress['freedBy'] {
  const next = desiredNodes.find(({ spec }) => spec.name === holder.name);
  if (holder.phase !== 'committed' || next === undefined) return 'destroy';
  // Without a manifest, both nodes want their current address.
  return next.spec.address === holder.address ? 'change_own_address' : 'recreate';
}

interface AddressContext {
  readonly drifts: boolean;
  /** Nodes that have blockers. */
  readonly blocked: readonly NodeName[];
  /** Nodes that must be recreated together to resolve drift. */
  readonly outdatedNodes: readonly NodeName[];
}

/** Every address that is held, with the command that frees it. */
export function takenAddresses(held: readonly HeldAddress[], context: AddressContext): readonly TakenAddress[] {
  return held.map((each) => ({ ...each, next: freeingCommand(each, { ...context, held }) }));
}

function freeingCommand(
  { holder, freedBy, isRename }: HeldAddress,
  { drifts, blocked, outdatedNodes, held }: AddressContext & { readonly held: readonly HeldAddress[] },
): TakenAddress['next'] {
  const unlessBlocked = (verb: 'destroy' | 'recreate', names: readonly NodeName[]) =>
    names.some((name) => blocked.includes(name)) ? null : { verb, scope: names };
  // Restoring the name keeps the holder's data, and is an edit instead of a command.
  if (freedBy === 'change_own_address' || isRename === true) return null;
  if (freedBy === 'destroy') return unlessBlocked('destroy', [holder]);
  if (drifts && outdatedNodes.length === 0) return blocked.length > 0 ? null : { verb: 'recreate', scope: 'lab' };
  return unlessBlocked('recreate', withHolders([holder, ...outdatedNodes], held));
}

/** Adds, transitively, the nodes that must move to free the addresses of `names`. */
export function withHolders(names: readonly NodeName[], held: readonly HeldAddress[]): readonly NodeName[] {
  const all = new Set(names);
  // Set iteration also visits the entries added here.
  for (const name of all) {
    const found = held.find(({ node }) => node === name);
    if (found?.freedBy === 'recreate') all.add(found.holder);
  }
  return [...all];
}

interface SharedAddress {
  /** The other node, which has priority on the address. */
  readonly holder: NodeName;
  /** The older of the two nodes, which must move. */
  readonly older: NodeName;
}

/**
 * Finds another node with priority on the same address, as after an interrupted address swap. A running node has
 * priority. If neither runs, the newer one has, so that one can always start.
 */
export function sharedAddress(nodes: LabState['nodes'], record: NodeRecord): SharedAddress | null {
  const others = Object.values(nodes).filter(
    ({ name, phase, address }) => name !== record.name && phase !== 'destroyed' && address === record.address,
  );
  const running = others.find(mayBeRunning);
  const holder = running ?? (mayBeRunning(record) ? undefined : others.find((other) => isOlder(record, other)));
  if (holder === undefined) return null;
  return { holder: holder.name, older: isOlder(record, holder) ? record.name : holder.name };
}

export function sharedAddressWarnings(nodes: LabState['nodes'], record: NodeRecord): readonly Warning[] {
  const shared = sharedAddress(nodes, record);
  return shared === null ? [] : [warning('address_shared', shared)];
}

function mayBeRunning(record: NodeRecord): boolean {
  return recordedPower(record) !== 'stopped';
}

function isOlder(one: NodeRecord, other: NodeRecord): boolean {
  return (compareText(one.createdAt, other.createdAt) || compareText(one.uuid, other.uuid)) < 0;
}
