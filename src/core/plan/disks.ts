// Determines what happens to each disk when a node is created or recreated.
import { isRawDisk } from '../spec/disks.ts';
import type { DiskSpec, NodeSpec } from '../spec/spec.ts';
import { addedDisks, attachableDisks } from '../state/disk-layout.ts';
import {
  lastingDisks,
  mayHoldData,
  type NodeDisks,
  retainedDiskProblem,
  retainedDisksOf,
  reattachableDisks,
} from '../state/disks.ts';
import type { NodeRecord, RetainedDisk, LabState } from '../state/model.ts';
import { type Resource, allDisks } from '../state/resources.ts';
import type { DiskRef } from './actions.ts';
import type { Deletable, RetainedDiskProblem, DiskMismatch } from './conflicts.ts';
import { teardownActions } from './step-sequences.ts';

export interface DiskDisposition {
  /**
   * `replaced`: deleted and created empty. `kept`: moved to the new instance. `set_aside`: retained without a node.
   * `attached`: a retained disk is reattached. `made`: created empty.
   */
  readonly end: 'replaced' | 'deleted' | 'kept' | 'set_aside' | 'attached' | 'made';
  /** Null for the root disk. */
  readonly path: string | null;
  readonly persistent?: boolean;
  /** Relative to the lab directory. Null for a new disk. */
  readonly file: string | null;
  /** Null for a new disk. */
  readonly currentBytes: number | null;
  /** Null if the new instance does not get the disk. */
  readonly targetBytes: number | null;
}

/** Covers the disks of a new or partly created node. */
export function creationDispositions(
  spec: NodeSpec,
  state: LabState | null,
  givenUp: readonly DiskRef[] = [],
): readonly DiskDisposition[] {
  const root: DiskDisposition = {
    end: 'made',
    path: null,
    file: null,
    currentBytes: null,
    targetBytes: spec.rootDiskBytes,
  };
  if (state === null) return [root, ...newDispositions(spec.disks, [])];
  const candidates = reattachCandidates(spec, state, givenUp);
  return [root, ...newDispositions(spec.disks, candidates), ...givenUpDispositions(spec, state, givenUp)];
}

/** Covers the existing disks of a recreated node, then the added ones. */
export function replacementDispositions(
  current: NodeRecord,
  to: NodeSpec,
  state: LabState,
  givenUp: readonly DiskRef[] = [],
): readonly DiskDisposition[] {
  const candidates = reattachableDisks(state, to, givenUp);
  const reattached = disksToKeep(state, to, givenUp);
  const old = allDisks(current).flatMap((resource) =>
    existingDisposition(resource, { current, to, reattached, givenUp }),
  );
  const inUse = new Set(old.filter(({ end }) => end === 'kept' || end === 'replaced').map(({ path }) => path));
  const added = to.disks.filter(({ path }) => !inUse.has(path));
  const detached = givenUpDispositions(to, state, givenUp).filter(({ file }) =>
    old.every((disk) => disk.file !== file),
  );
  return [...old, ...newDispositions(added, candidates), ...detached];
}

/** Covers the disks that a reload adds to an existing node. */
export function addedDiskDispositions(record: NodeRecord, spec: NodeSpec, state: LabState): readonly DiskDisposition[] {
  return newDispositions(addedDisks(record, spec.disks), attachableDisks(state, record, spec.disks));
}

function givenUpDispositions(spec: NodeSpec, state: LabState, givenUp: readonly DiskRef[]): readonly DiskDisposition[] {
  const disks = lastingDisks(state, spec);
  return givenUp
    .flatMap(({ diskUuid }) => disks.find((disk) => disk.diskUuid === diskUuid) ?? [])
    .map(({ path, file, virtualSizeBytes, detachedFrom }) => ({
      end: 'deleted',
      path,
      persistent: detachedFrom === undefined,
      file,
      currentBytes: virtualSizeBytes,
      targetBytes: null,
    }));
}

/** Covers the disks of a superseded instance, except those that a surviving instance uses. */
export function supersededDispositions(
  instance: NodeRecord,
  survivors: readonly NodeRecord[],
): readonly DiskDisposition[] {
  const inUse = new Set(survivors.flatMap(({ disks }) => disks.map(({ diskUuid }) => diskUuid)));
  const unused = allDisks(instance).filter(({ diskUuid }) => diskUuid === null || !inUse.has(diskUuid));
  return unused.flatMap((resource) => existingDisposition(resource, { current: instance, to: null, reattached: [] }));
}

/** A resumed creation reattaches only the disks that it originally chose. */
function reattachCandidates(spec: NodeSpec, state: LabState, givenUp: readonly DiskRef[]): readonly RetainedDisk[] {
  const candidates = reattachableDisks(state, spec, givenUp);
  const current = state.nodes[spec.name];
  if (current === undefined || current.phase === 'destroyed') return candidates;
  const chosen = new Set(current.disks.filter(wasReattached).map(({ diskUuid }) => diskUuid));
  return candidates.filter(({ diskUuid }) => chosen.has(diskUuid));
}

function newDispositions(disks: readonly DiskSpec[], candidates: readonly RetainedDisk[]): readonly DiskDisposition[] {
  const reattached = matchRetainedDisks(disks, candidates);
  return disks.map(({ id, path, persistent, sizeBytes: targetBytes }) => {
    const match = reattached.find(({ wanted }) => wanted.id === id)?.disk;
    if (match === undefined) return { end: 'made', path, persistent, file: null, currentBytes: null, targetBytes };
    return { end: 'attached', path, persistent, file: match.file, currentBytes: match.virtualSizeBytes, targetBytes };
  });
}

interface ReplacementContext {
  readonly current: NodeRecord;
  /** Null if there is no replacement. */
  readonly to: NodeSpec | null;
  /** Disks that the replacement reattaches. */
  readonly reattached: readonly RetainedDisk[];
  readonly givenUp?: readonly DiskRef[];
}

function existingDisposition(
  resource: Resource,
  { current, to, reattached, givenUp = [] }: ReplacementContext,
): readonly DiskDisposition[] {
  if (!mayHoldData(resource.state)) return [];
  if (resource.kind === 'root_disk') {
    const currentBytes = resource.outputs.virtualSizeBytes ?? current.spec.rootDiskBytes;
    const end = to === null ? 'deleted' : 'replaced';
    return [{ end, path: null, file: resource.file, currentBytes, targetBytes: to?.rootDiskBytes ?? null }];
  }
  const oldSpec = current.spec.disks.find(({ id }) => id === resource.disk);
  if (resource.kind !== 'data_disk' || oldSpec === undefined) return [];
  const successor = to?.disks.find((disk) => disk.id === oldSpec.id && isRawDisk(disk) === isRawDisk(oldSpec));
  const persistent = retains(current, resource) || successor?.persistent === true;
  const currentBytes = resource.outputs.virtualSizeBytes ?? oldSpec.sizeBytes;
  const details = { path: oldSpec.path, persistent, file: resource.file, currentBytes };
  const targetBytes = successor?.sizeBytes ?? null;
  const match = reattached.find(({ disk }) => disk === oldSpec.id);
  if (targetBytes !== null && match?.diskUuid === resource.diskUuid) return [{ ...details, end: 'kept', targetBytes }];
  const isGivenUp = givenUp.some(({ diskUuid }) => diskUuid === resource.diskUuid);
  if (retains(current, resource) && !isGivenUp) return [{ ...details, end: 'set_aside', targetBytes: null }];
  const isReplaced = targetBytes !== null && match === undefined;
  return [
    isReplaced ? { ...details, end: 'replaced', targetBytes } : { ...details, end: 'deleted', targetBytes: null },
  ];
}

/** Checks the actual teardown actions, so that the preview cannot disagree with them. */
function retains(current: NodeRecord, { diskUuid }: Resource): boolean {
  return teardownActions(current).some((action) => action.kind === 'retain_data_disk' && action.diskUuid === diskUuid);
}

function wasReattached({ outputs }: Resource): boolean {
  return outputs.reattached === true;
}

/** Lists the retained disks that are incompatible with the spec, for a new instance or for the `reloaded` instance. */
export function findDiskMismatches(spec: NodeDisks, state: LabState, reloaded?: NodeRecord): readonly DiskMismatch[] {
  const matches = reloaded
    ? matchRetainedDisks(addedDisks(reloaded, spec.disks), attachableDisks(state, reloaded, spec.disks))
    : matchRetainedDisks(spec.disks, reattachableDisks(state, spec));
  return matches.flatMap(({ disk, problem }) =>
    problem === null ? [] : [{ path: disk.path, ...problem, deletable: whenDeletable(state, disk) }],
  );
}

/** The existing disks that a new instance of the node takes over. */
export function disksToKeep(
  state: LabState | null,
  spec: NodeDisks,
  givenUp: readonly DiskRef[],
): readonly RetainedDisk[] {
  if (state === null) return [];
  return matchRetainedDisks(spec.disks, reattachableDisks(state, spec, givenUp)).map(({ disk }) => disk);
}

interface DiskMatch {
  readonly wanted: DiskSpec;
  readonly disk: RetainedDisk;
  /** Null if the disk is compatible. */
  readonly problem: RetainedDiskProblem | null;
}

/**
 * Pairs each desired disk with its first compatible candidate, or else its first candidate. Disks without candidates
 * are omitted.
 */
export function matchRetainedDisks(
  wanted: readonly DiskSpec[],
  candidates: readonly RetainedDisk[],
): readonly DiskMatch[] {
  return wanted.flatMap((each) => {
    const matches = candidates
      .filter(({ disk }) => disk === each.id)
      .map((disk) => ({ wanted: each, disk, problem: retainedDiskProblem(disk, each) }));
    return matches.find(({ problem }) => problem === null) ?? matches[0] ?? [];
  });
}

export function whenDeletable(
  state: Pick<LabState, 'retained'>,
  { node, path, diskUuid }: Pick<RetainedDisk, 'node' | 'path' | 'diskUuid'>,
): Deletable {
  const retained = retainedDisksOf(state, node).filter((disk) => disk.path === path);
  if (retained.every((disk) => disk.diskUuid !== diskUuid)) return 'after_its_node';
  return retained[0]?.diskUuid === diskUuid ? 'now' : 'after_later_ones';
}
