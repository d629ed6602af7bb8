// Predicts what an action does to a node's VM and disks.
import type { NodeName } from '../base/primitives.ts';
import type { DiskSpec, NodeSpec } from '../spec/spec.ts';
import { isPersistentDisk, type LabState, type NodeRecord } from '../state/model.ts';
import { recordedPower } from '../state/power.ts';
import { isResizeOpen, isStartDue, observedSpec } from '../state/resize.ts';
import { type Warning, warning } from '../warnings/catalog.ts';
import { changedDisks } from './changes.ts';
import type { ExistingNode } from './diff.ts';
import {
  addedDiskDispositions,
  creationDispositions,
  type DiskDisposition,
  supersededDispositions,
  replacementDispositions,
} from './disks.ts';
import type { Effects, NodeDiff, PlanAction, PlanNode } from './model.ts';
import { chooseResizeMode, hotplugLimits } from './resize-mode.ts';

export interface EffectContext {
  readonly state: LabState | null;
  readonly existing: ReadonlyMap<string, ExistingNode>;
  /** The control node, if it is running and can receive new host keys. */
  readonly keyRecipient: NodeName | null;
}

const rootDisk = 'root disk';
const noDisks = { replaces: [], removes: [], keeps: [], setsAside: [], attaches: [], makes: [] };
const noEffects: Effects = { starts: false, restarts: false, ...noDisks, introducedTo: null };

export function predictEffects(action: PlanAction, node: NodeDiff, context: EffectContext): Effects {
  const { state, keyRecipient } = context;
  const existing = context.existing.get(node.name);
  const spec = node.desired?.spec;
  const introducedTo = node.name === keyRecipient ? null : keyRecipient;
  if (action === 'create' && spec !== undefined)
    return { ...noEffects, starts: true, ...diskEffects(creationDispositions(spec, state)), introducedTo };
  if (existing === undefined || state === null) throw new Error(`${node.name} has no instance to ${action}`);
  const { record, compared } = existing;
  if (action === 'destroy' || spec === undefined) return destructionEffects(record, compared.spec);
  if (action === 'resize') return resizeEffects(existing, spec);
  const isRunning = recordedPower(record) !== 'stopped';
  const boots = { ...noEffects, starts: !isRunning, restarts: isRunning };
  if (action === 'recreate')
    return { ...boots, ...diskEffects(replacementDispositions(record, spec, state)), introducedTo };
  if (action !== 'reload') return { ...noEffects, starts: !isRunning, removes: replacedDisks(record, state) };
  const kept = spec.disks.filter((disk) => !changedDisks(node, 'disk_added').includes(disk));
  const added = diskEffects(addedDiskDispositions(record, spec, state));
  const setsAside = changedDisks(node, 'disk_removed').map(diskLabel);
  return { ...boots, ...added, setsAside, keeps: [rootDisk, ...kept.map(diskLabel)] };
}

/** Warns where a node gets an empty disk although it has a detached disk with that path. */
export function unusedDiskWarnings(state: LabState | null, nodes: readonly PlanNode[]): readonly Warning[] {
  return nodes.flatMap(({ name: node, actionEffects: { makes } }) => {
    const unused = state?.retained.filter((disk) => disk.node === node && makes.includes(diskLabel(disk))) ?? [];
    return [...new Set(unused.map(({ path }) => path))].map((path) => warning('disk_not_reattached', { node, path }));
  });
}

/** Lists the superseded disks that finishing an interrupted recreate would delete. */
function replacedDisks(record: NodeRecord, state: LabState): readonly string[] {
  const superseded = state.replacements[record.name]?.superseded ?? [];
  return diskEffects(superseded.flatMap((instance) => supersededDispositions(instance, [record]))).removes.map(
    (disk) => `replaced ${disk}`,
  );
}

function resizeEffects(existing: ExistingNode, to: NodeSpec): Effects {
  const { record, compared } = existing;
  const running = recordedPower(record) !== 'stopped';
  const from = isResizeOpen(record) ? observedSpec(record) : compared.spec;
  const restarts = running && chooseResizeMode(from, to, hotplugLimits(record)) === 'restart';
  const starts = !running && isStartDue(record);
  return { ...noEffects, starts, restarts, keeps: [rootDisk, ...compared.spec.disks.map(diskLabel)] };
}

function diskEffects(disks: readonly DiskDisposition[]): Omit<Effects, 'starts' | 'restarts' | 'introducedTo'> {
  const labels = (end: DiskDisposition['end']): readonly string[] =>
    disks.flatMap((disk) => (disk.end === end ? [disk.path === null ? rootDisk : diskLabel(disk)] : []));
  // Several retained disks can share a mount path, so the file is shown and hashed too.
  const attached = disks.flatMap((disk) =>
    disk.end === 'attached' ? [`${diskLabel(disk)} (${disk.file ?? ''})`] : [],
  );
  return {
    replaces: labels('replaced'),
    removes: labels('deleted'),
    keeps: labels('kept'),
    setsAside: labels('set_aside'),
    attaches: attached,
    makes: labels('made'),
  };
}

function destructionEffects(record: NodeRecord, spec: NodeSpec): Effects {
  const kept = spec.disks.filter((disk) => disk.persistent || isPersistentDisk(record, disk.id));
  return {
    ...noEffects,
    removes: [rootDisk, ...spec.disks.filter((disk) => !kept.includes(disk)).map(diskLabel)],
    keeps: kept.map(diskLabel),
  };
}

function diskLabel({ path }: Pick<DiskSpec, 'path'> | DiskDisposition): string {
  return `disk ${path ?? ''}`;
}
