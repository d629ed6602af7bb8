// Finds the disk that a `disk` command names, and decides whether the command may change it.
import type { Uuid } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import { rootDiskPath } from '../spec/disks.ts';
import type { DiskSpec } from '../spec/spec.ts';
import { retainedDisksOf, unfinishedRestores } from '../state/disks.ts';
import { isPersistentDisk, type NodeRecord, type RetainedDisk, type LabState } from '../state/model.ts';
import { labPaths } from '../state/paths.ts';
import type { Resource } from '../state/resources.ts';
import type { Action, ActionOf, Authorized, Grant } from './actions.ts';
import { suspensionFailures } from './blockers.ts';
import { isNodeProtected, type ManifestProtection } from './authorize-state.ts';
import { selectNodes } from './desired.ts';

export type DiskCommand = 'disk restore' | 'disk delete-snapshot';

export interface NamedDisk {
  readonly record: NodeRecord;
  readonly spec: DiskSpec;
  readonly resource: Resource;
  readonly diskUuid: Uuid;
}

export interface AuthorizedDisk extends NamedDisk {
  readonly grant: Authorized<DiskGrant>;
}

/** Finds the requested data disk and authorizes a snapshot command on it. */
export function authorizeDisk(
  state: LabState,
  request: { readonly command: DiskCommand; readonly node: string; readonly path: string },
): Result<AuthorizedDisk> {
  const selected = selectNodes([request.node], { nodes: Object.values(state.nodes), skipped: [] });
  if (!selected.ok) return selected;
  const record = state.nodes[request.node];
  if (record === undefined) throw new Error(`selected node ${request.node} has no record`);
  const named = findDataDisk(record, request.path);
  const authority: DiskAuthority = diskAuthorityTable[request.command][record.phase];
  if ('refuse' in authority) return fail(diskRefusal(authority.refuse, { record, named, path: request.path }));
  if (named === null) return fail(unknownDisk(record, request.path));
  const suspended = authority.grant === 'restore_disk' ? suspensionFailures(record) : [];
  if (suspended.length > 0) return fail(...suspended);
  return ok({ ...named, grant: { kind: authority.grant, node: record.name } as Authorized<DiskGrant> });
}

type DiskGrant = Extract<Grant, { kind: 'restore_disk' | 'delete_snapshot' }>;
type DiskAuthority =
  | { readonly grant: DiskGrant['kind'] }
  | { readonly refuse: 'not_created' | 'destruction_unfinished' | 'disk_retained' };

const notCreated = { refuse: 'not_created' } as const;
const partlyDestroyed = { refuse: 'destruction_unfinished' } as const;

/** Permissions of the snapshot commands, by lifecycle phase. */
export const diskAuthorityTable = {
  'disk restore': {
    creating: notCreated,
    committed: { grant: 'restore_disk' },
    destroying: partlyDestroyed,
    destroyed: { refuse: 'disk_retained' },
  },
  'disk delete-snapshot': {
    creating: notCreated,
    committed: { grant: 'delete_snapshot' },
    destroying: partlyDestroyed,
    destroyed: { refuse: 'disk_retained' },
  },
} as const satisfies { readonly [C in DiskCommand]: { readonly [L in NodeRecord['phase']]: DiskAuthority } };

function diskRefusal(
  reason: Extract<DiskAuthority, { refuse: string }>['refuse'],
  target: { readonly record: NodeRecord; readonly named: NamedDisk | null; readonly path: string },
): Failure {
  const { record, named, path } = target;
  if (reason === 'not_created') return failure(reason, { nodes: [record.name], next: [['up', record.name]] });
  if (reason !== 'disk_retained') return failure(reason, { nodes: [record.name] });
  return named?.resource.state === 'retained'
    ? failure(reason, { node: record.name, path })
    : unknownDisk(record, path);
}

/** Builds the action for a disk grant. A restore first saves the disk as the snapshot `before`. */
export function diskAction(
  { grant, record, resource, diskUuid, spec }: AuthorizedDisk,
  { snapshot, before }: { readonly snapshot: string; readonly before: string },
): Authorized<Action> {
  const target = { node: record.name, uuid: record.uuid, disk: spec.id, diskUuid, snapshot };
  const size = resource.outputs.virtualSizeBytes;
  const sizeBytes = typeof size === 'number' ? size : spec.sizeBytes;
  const action: Action =
    grant.kind === 'delete_snapshot'
      ? { kind: 'delete_snapshot', ...target }
      : { kind: 'restore_data_disk', ...target, before, sizeBytes };
  return action as Authorized<Action>;
}

/** Permits discarding the contents of one disk. */
export type AuthorizedImport = Authorized<
  { readonly record: NodeRecord; readonly file: string } & (
    | { readonly diskUuid: null }
    | { readonly diskUuid: Uuid; readonly disk: string }
  )
>;

interface DiskTarget extends ManifestProtection {
  readonly node: string;
  readonly path: string;
}

/** Authorizes replacing the contents of a data disk, or of the root disk, whose `diskUuid` is null. */
export function authorizeImport(state: LabState, { node, path, ...pending }: DiskTarget): Result<AuthorizedImport> {
  const selected = selectNodes([node], { nodes: Object.values(state.nodes), skipped: [] });
  if (!selected.ok) return selected;
  const record = state.nodes[node];
  if (record === undefined) throw new Error(`selected node ${node} has no record`);
  const named = findDataDisk(record, path);
  const authority: DiskAuthority = diskAuthorityTable['disk restore'][record.phase];
  if (path === rootDiskPath && record.phase === 'destroyed')
    return fail(diskRefusal('not_created', { record, named, path }));
  if ('refuse' in authority) return fail(diskRefusal(authority.refuse, { record, named, path }));
  if (named === null && path !== rootDiskPath) return fail(unknownDisk(record, path));
  if (isNodeProtected(state, node, pending))
    return fail(failure('node_protected', { nodes: [record.name], command: 'disk import' }));
  const [blocker] = [...suspensionFailures(record), ...unfinishedRestores(record).map((each) => each.failure)];
  if (blocker !== undefined) return fail(blocker);
  const disk =
    named === null
      ? { diskUuid: null, file: labPaths.rootDisk(record.folder) }
      : { diskUuid: named.diskUuid, disk: named.spec.id, file: labPaths.dataDisk(named.diskUuid) };
  return ok({ record, ...disk } as AuthorizedImport);
}

export function importAction(
  target: AuthorizedImport,
  input: Pick<ActionOf<'import_root_disk'>, 'source' | 'isSmaller'>,
): Authorized<Action> {
  const onNode = { node: target.record.name, uuid: target.record.uuid, ...input };
  const action: Action =
    target.diskUuid === null
      ? { kind: 'import_root_disk', ...onNode }
      : { kind: 'import_data_disk', ...onNode, disk: target.disk, diskUuid: target.diskUuid };
  return action as Authorized<Action>;
}

type DeletionGrant = Authorized<Extract<Grant, { kind: 'delete_retained' }>>;

interface AuthorizedRetainedDisk {
  readonly disk: RetainedDisk;
  readonly grant: DeletionGrant;
}

/** Authorizes deleting the most recently retained disk with this node name and mount path. */
export function authorizeRetainedDisk(
  state: LabState,
  { node, path, ...pending }: DiskTarget,
): Result<AuthorizedRetainedDisk> {
  const retained = retainedDisksOf(state, node);
  const disk = retained.find((each) => each.path === path);
  if (disk !== undefined && isNodeProtected(state, disk.node, pending)) {
    return fail(failure('node_protected', { nodes: [disk.node], command: 'disk delete' }));
  }
  if (disk !== undefined) return ok({ disk, grant: { kind: 'delete_retained', node: null } as DeletionGrant });
  const records = Object.values(state.nodes);
  const record = records.find(({ name }) => name === node);
  // A retained disk can outlive the record of its node.
  const name = record?.name ?? retained[0]?.node;
  if (name === undefined) {
    const selected = selectNodes([node], { nodes: records, skipped: [] });
    if (selected.ok) throw new Error(`selected node ${node} has no record`);
    return selected;
  }
  const attached = record === undefined ? null : attachedDisk(record, path);
  if (attached !== null) {
    const persistent = isPersistentDisk(attached.record, attached.spec.id);
    return fail(failure('disk_attached', { node: name, path, persistent }));
  }
  return fail(failure('unknown_disk', { node: name, path, known: retainedPaths(state, node) }));
}

export function retainedPaths(state: LabState, node: string): readonly string[] {
  return [...new Set(retainedDisksOf(state, node).map(({ path }) => path))].sort(compareText);
}

/** Finds a data disk by mount path, even if it has been deleted or retained. */
export function findDataDisk(record: NodeRecord, path: string): NamedDisk | null {
  const spec = record.spec.disks.find((disk) => disk.path === path);
  const resource = record.disks.find((each) => each.disk === spec?.id);
  if (spec === undefined || resource === undefined) return null;
  return { record, spec, resource, diskUuid: resource.diskUuid };
}

/** Finds a data disk by mount path, unless it has been deleted or retained. */
export function attachedDisk(record: NodeRecord, path: string): NamedDisk | null {
  const named = findDataDisk(record, path);
  const isGone = named === null || named.resource.state === 'destroyed' || named.resource.state === 'retained';
  return isGone ? null : named;
}

export function unknownDisk({ name, spec }: NodeRecord, path: string): Failure {
  return failure('unknown_disk', { node: name, path, known: spec.disks.map((disk) => disk.path) });
}
