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

export interface ChangeRule {
  readonly action: ChangeAction;
  /** The published class of the change, which decides the outcome. It stays fixed if the action becomes gentler. */
  readonly needs: 'record' | 'resize' | 'restart' | 'recreate';
  /** Only the project that owns the lab may apply the change. */
  readonly affectsData: boolean;
}

export const changeRules = {
  setting: { action: 'update', needs: 'record', affectsData: false },
  control_role: { action: 'update', needs: 'record', affectsData: false },
  protection_removed: { action: 'update', needs: 'record', affectsData: true },
  disk_setting: { action: 'update', needs: 'record', affectsData: true },
  vm_resized: { action: 'resize', needs: 'resize', affectsData: false },
  disk_resized: { action: 'resize', needs: 'resize', affectsData: true },
  nic: { action: 'reload', needs: 'restart', affectsData: false },
  internet_opened: { action: 'reload', needs: 'restart', affectsData: false },
  internet_closed: { action: 'reload', needs: 'restart', affectsData: false },
  share: { action: 'reload', needs: 'recreate', affectsData: false },
  disk_added: { action: 'reload', needs: 'recreate', affectsData: true },
  disk_added_above_mount: { action: 'recreate', needs: 'recreate', affectsData: true },
  disk_removed: { action: 'reload', needs: 'recreate', affectsData: true },
  /** A new raw disk takes the place of a removed disk, so the others keep their device names. */
  raw_disk_replaced: { action: 'reload', needs: 'recreate', affectsData: true },
  /** A removal, an insertion or another order would change the device name of a raw disk that stays. */
  raw_disk_moved: { action: 'recreate', needs: 'recreate', affectsData: true },
  disk_shrunk: { action: 'recreate', needs: 'recreate', affectsData: true },
  /** A property that an instance keeps from its creation, such as its image or the file system of a disk. */
  fixed_property: { action: 'recreate', needs: 'recreate', affectsData: true },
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
