// Compares the state with the node directories on disk, to decide what `recover --adopt` can safely adopt. Detects
// conflicting nodes, copied directories, and state that is outdated or belongs to another lab.
import type { NodeName } from '../base/primitives.ts';
import { wasNeverStarted } from '../plan/step-sequences.ts';
import { maxEvents, type MachineRecord, type NodeRecord, type Operation, type LabState } from '../state/model.ts';
import { removeInstance } from '../state/nodes.ts';
import { type NodeIdentity, type MisplacedDirectory, describeMisplaced } from '../state/orphans.ts';
import { labPaths } from '../state/paths.ts';
import type { ProcessIdentity } from '../state/process-identity.ts';
import { allInstances } from '../state/queries.ts';
import type { ResourceKind } from '../state/resources.ts';
import type { NodeFile } from '../state/serialize.ts';

/** A node directory with a valid node.json, and what was observed about the node. */
export interface FoundNode {
  /** Relative to the lab directory. */
  readonly folder: string;
  readonly file: NodeFile;
  /** The resources whose files exist. Data disks are listed by DiskSpec.id. */
  readonly present: { readonly kinds: ReadonlySet<ResourceKind>; readonly disks: ReadonlySet<string> };
  /** Public half of its host key. */
  readonly publicKey: string | null;
  /** The guest has written to its serial console, or the node is a complete copy of another node. */
  readonly hasRun: boolean;
  /** Null if no VM process was found. */
  readonly vm: {
    readonly identity: ProcessIdentity;
    readonly paused: boolean;
    /** Null if the process arguments do not name an accelerator. */
    readonly accelerator: MachineRecord['accelerator'] | null;
  } | null;
  /** Why the VM's status is unknown, or null if it is known. */
  readonly probeProblem: string | null;
}

/** An entry of `nodes/`, with the identity from its node.json. */
interface NodeDirectory {
  readonly name: string;
  readonly identity: NodeIdentity | null;
}

/** The name, address, SSH port and disks of a node. No two nodes may share any of them. */
interface Claim {
  /** The name comes first, because it is the most useful conflict to report. */
  readonly keys: readonly string[];
  /** Helps the user choose between two nodes of the same name. */
  readonly description: string;
}

/** Lists conflicts that the user must resolve before adoption: nodes from different labs, or overlapping claims. */
export function adoptionConflicts(
  base: LabState,
  found: readonly FoundNode[],
  directories: ReadonlySet<string>,
): readonly string[] {
  const instances = allInstances(base);
  const missing = found.filter(({ file }) => !instances.some(({ uuid }) => uuid === file.uuid));
  const ids = new Set(missing.map(({ file }) => file.deploymentId));
  const existing = instances.filter((instance) => instance.phase !== 'destroyed' && directories.has(instance.folder));
  const { lab } = base;
  const isOtherLab = lab !== null && existing.length > 0 && !ids.has(lab.id) && ids.size > 0;
  return [
    ...(ids.size > 1 ? [`the node directories belong to ${ids.size} labs: ${[...ids].join(', ')}`] : []),
    ...(isOtherLab
      ? [`the state belongs to lab ${lab.id}, but the node directories belong to ${[...ids].join(', ')}`]
      : []),
    ...describeCollisions(
      existing.map((instance) => recordedClaim(instance, found)),
      missing.map(foundClaim),
    ),
  ];
}

function recordedClaim(
  { name, uuid, folder, spec, sshPort, createdAt, disks }: NodeRecord,
  found: readonly FoundNode[],
): Claim {
  const seen = found.find(({ file }) => file.uuid === uuid);
  const diskUuids = disks.map(({ diskUuid }) => diskUuid);
  return {
    keys: exclusiveKeys(name, spec.address, sshPort, diskUuids),
    description: `${folder}: recorded, created ${createdAt}${seen === undefined ? '' : `, ${describeRootDisk(seen)}`}`,
  };
}

function foundClaim(found: FoundNode): Claim {
  const { file, folder, hasRun, vm } = found;
  const { name, spec, sshPort, createdAt } = file;
  const status = vm !== null ? `runs as pid ${vm.identity.pid}` : hasRun ? 'has run' : 'has never run';
  return {
    keys: exclusiveKeys(name, spec.address, sshPort, Object.values(file.disks)),
    description: `${folder}: created ${createdAt}, ${status}, ${describeRootDisk(found)}`,
  };
}

/** An interrupted recreate may already have deleted the root disk of one instance. */
function describeRootDisk({ present }: FoundNode): string {
  return present.kinds.has('root_disk') ? 'root disk present' : 'root disk missing';
}

function exclusiveKeys(
  name: string,
  address: string,
  sshPort: number | null,
  disks: readonly string[],
): readonly string[] {
  const port = sshPort === null ? [] : [`ssh port ${sshPort}`];
  return [`name ${name}`, `address ${address}`, ...port, ...disks.map((disk) => `disk ${disk}`)];
}

/** Reports the first shared key of each pair. Recorded nodes cannot conflict with each other. */
function describeCollisions(recorded: readonly Claim[], found: readonly Claim[]): readonly string[] {
  return found.flatMap((claim, index) =>
    [...recorded, ...found.slice(0, index)].flatMap((other) => {
      const shared = claim.keys.find((key) => other.keys.includes(key));
      return shared === undefined ? [] : [`two nodes have the ${shared} (${other.description}; ${claim.description})`];
    }),
  );
}

export interface PlacedNodes {
  /** Nodes in their expected directory. Their UUIDs are unique. */
  readonly nodes: readonly FoundNode[];
  readonly misplaced: readonly { readonly folder: string; readonly problem: string }[];
}

/** Separates out copied and renamed directories. The state, if any, must belong to this lab. */
export function partitionByPlacement(found: readonly FoundNode[], state: LabState | null): PlacedNodes {
  const onDisk = found.map(({ folder, file }) => ({ name: folder.slice('nodes/'.length), identity: file }));
  const misplaced = findMisplacedDirectories(onDisk, state);
  return {
    nodes: found.filter(({ folder }) => !misplaced.has(folder)),
    misplaced: found.flatMap(({ folder, file }) => {
      const misplacement = misplaced.get(folder);
      return misplacement === undefined ? [] : [{ folder, problem: describeMisplaced(file, misplacement) }];
    }),
  };
}

/**
 * Finds copied and renamed node directories, which are never adopted. The keys are relative to the lab directory. A
 * node's expected directory comes from the state, or else from its name and UUID, and need not exist. The state, if
 * any, must belong to this lab.
 */
export function findMisplacedDirectories(
  directories: readonly NodeDirectory[],
  state: LabState | null,
): ReadonlyMap<string, MisplacedDirectory> {
  const onDisk = new Map(directories.map(({ name, identity }) => [`nodes/${name}`, identity]));
  const instances = new Map((state === null ? [] : allInstances(state)).map((instance) => [instance.uuid, instance]));
  const found = new Map<string, MisplacedDirectory>();
  for (const [folder, identity] of onDisk) {
    if (identity === null) continue;
    const instance = instances.get(identity.uuid);
    const expected = instance?.folder ?? labPaths.nodeFolder(identity.name, identity.uuid);
    if (folder === expected) continue;
    const originalExists = onDisk.get(expected)?.uuid === identity.uuid;
    found.set(folder, { of: expected, kind: originalExists || instance?.phase === 'destroyed' ? 'copy' : 'renamed' });
  }
  return found;
}

/**
 * True if the state belongs to another lab, according to the lab ids in node.json. Directory names prove nothing.
 * Checks the directories that the state refers to, or all directories if none of those exist.
 */
export function isForeignState(state: LabState | null, directories: readonly NodeDirectory[]): boolean {
  const lab = state?.lab ?? null;
  if (state === null || lab === null) return false;
  const existing = new Set(allInstances(state).flatMap(({ phase, folder }) => (phase === 'destroyed' ? [] : [folder])));
  const recorded = directories.filter(({ name }) => existing.has(`nodes/${name}`));
  const ids = (recorded.length > 0 ? recorded : directories).flatMap(({ identity }) => identity?.deploymentId ?? []);
  return ids.length > 0 && !ids.includes(lab.id);
}

/**
 * True if the state predates the end of the last archived operation, for example because an old copy was restored.
 * An operation is archived just before it is closed, so a crash can leave it both open and archived with equal steps.
 * The steps may differ only if recovery archived it, in which case it has no end time.
 */
export function isOutdatedState({ operation: open, events }: LabState, last: Operation | null): boolean {
  if (last === null) return false;
  if (open?.id === last.id) {
    const states = ({ steps }: Operation): string => steps.map(({ id, state }) => `${id} ${state}`).join();
    return last.endedAt !== null && states(open) !== states(last);
  }
  // A large open operation may have pushed the previous operation's events out of the state.
  if (open !== null && events.length >= maxEvents) return false;
  return !events.some(({ operationId }) => operationId === last.id);
}

/**
 * Drops instances that never started according to the state, but whose directories show that they have booted. Returns
 * the same object if there are none.
 */
export function dropOutdatedInstances(state: LabState, bootedDirectories: ReadonlySet<string>): LabState {
  const outdated = allInstances(state).filter(
    (record) => record.phase !== 'destroyed' && wasNeverStarted(record) && bootedDirectories.has(record.folder),
  );
  return outdated.reduce(dropInstance, state);
}

/** Also drops the open operation, which has since ended and been archived. */
function dropInstance(state: LabState, { name, uuid }: NodeRecord): LabState {
  const { [name]: current, ...others } = state.nodes;
  const nodes = current?.uuid === uuid ? others : state.nodes;
  return { ...removeInstance(state, { node: name, uuid }), nodes, operation: null };
}

/** Tells the user what adoption would do. `unverified` lists the nodes whose VM status is unknown. */
export function adoptionNote(names: readonly NodeName[], unverified: readonly NodeName[]): string {
  const adoptable = names.filter((name) => !unverified.includes(name));
  const duplicate = adoptable.find((name, index) => adoptable.indexOf(name) !== index);
  if (duplicate !== undefined)
    return `${duplicate} has more than one directory. To compare them, run recover --adopt in this lab`;
  const subject = adoptable.length > 1 && unverified.length === 0 ? 'them' : adoptable.join(', ');
  return [
    ...(adoptable.length === 0 ? [] : [`recover --adopt adds ${subject} back to the state`]),
    ...unverified.map(
      (name) =>
        `cannot determine whether the VM of ${name} is running, so it is not adopted. If it runs on another host or in a container, stop it there`,
    ),
  ].join('; ');
}
