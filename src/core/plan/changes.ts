// The kinds of change to an existing node, and the action that applies each kind.
import type { DiskSpec } from '../spec/spec.ts';

/** A changed field in manifest notation, for display. An absent value is null. */
export interface Change {
  readonly path: string;
  readonly from: unknown;
  readonly to: unknown;
}

/** From the gentlest to the most disruptive. Each action except `resize` also applies the gentler changes. */
const changeActions = ['update', 'resize', 'reload', 'recreate'] as const;
export type ChangeAction = (typeof changeActions)[number];

/** The word for each action in the key `needs` of a plan's changes. */
export const changeNeeds = { update: 'record', resize: 'resize', reload: 'restart', recreate: 'recreate' } as const;

interface ChangeRule {
  readonly action: ChangeAction;
  /** Only the project that owns the lab may apply the change. */
  readonly affectsData: boolean;
}

export const changeRules = {
  setting: { action: 'update', affectsData: false },
  control_role: { action: 'update', affectsData: false },
  protection_removed: { action: 'update', affectsData: true },
  disk_setting: { action: 'update', affectsData: true },
  /** The node keeps its private copy. */
  checkout_moved: { action: 'update', affectsData: false },
  vm_resized: { action: 'resize', affectsData: false },
  disk_resized: { action: 'resize', affectsData: true },
  nic: { action: 'reload', affectsData: false },
  internet_opened: { action: 'reload', affectsData: false },
  internet_closed: { action: 'reload', affectsData: false },
  share: { action: 'reload', affectsData: false },
  disk_added: { action: 'reload', affectsData: true },
  disk_added_above_mount: { action: 'recreate', affectsData: true },
  disk_removed: { action: 'reload', affectsData: true },
  /** A new raw disk takes the place of a removed disk, so the others keep their device names. */
  raw_disk_replaced: { action: 'reload', affectsData: true },
  /** A removal, an insertion or another order would change the device name of a raw disk that stays. */
  raw_disk_moved: { action: 'recreate', affectsData: true },
  disk_shrunk: { action: 'recreate', affectsData: true },
  /** A property that an instance keeps from its creation, such as its image or the file system of a disk. */
  fixed_property: { action: 'recreate', affectsData: true },
} as const satisfies Record<string, ChangeRule>;

export type ChangeKind = keyof typeof changeRules;
type WholeDiskKind = 'disk_added' | 'disk_added_above_mount' | 'disk_removed';
export type ValueKind = Exclude<ChangeKind, WholeDiskKind>;

export type NodeChange = Change &
  ({ readonly kind: ValueKind } | { readonly kind: WholeDiskKind; readonly disk: DiskSpec });

interface Changed {
  readonly changes: readonly NodeChange[];
}

/** The changes to a node's NIC layout, which QEMU reads at launch. */
export const networkKinds: readonly ChangeKind[] = ['nic', 'internet_opened', 'internet_closed'];

export function hasChange({ changes }: Changed, ...kinds: readonly ChangeKind[]): boolean {
  return changes.some(({ kind }) => kinds.includes(kind));
}

export function changesFor({ changes }: Changed, action: ChangeAction): readonly NodeChange[] {
  return changes.filter(({ kind }) => changeRules[kind].action === action);
}

export function changedDisks({ changes }: Changed, kind: WholeDiskKind): readonly DiskSpec[] {
  return changes.flatMap((change) => (change.kind === kind ? [change.disk] : []));
}

/** The action of the most disruptive change, or `update` if there is no change. */
export function requiredAction(node: Changed): ChangeAction {
  return changeActions.findLast((action) => changesFor(node, action).length > 0) ?? 'update';
}
