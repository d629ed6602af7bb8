// `recover --adopt`: rebuilds lost, damaged or outdated state from node.json files and running VMs.
import { displaySize } from '../../core/base/text.ts';
import { confirmedCommandLine } from '../../core/commands/lines.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, type Failure, type FailureOf, ok, type Result } from '../../core/errors/result.ts';
import type { CurrentPlan } from '../../core/plan/hash.ts';
import {
  dropOutdatedInstances,
  type FoundNode,
  partitionByPlacement,
  type PlacedNodes,
} from '../../core/recovery/adopt.ts';
import { dropForeignLab, reconstructState } from '../../core/recovery/rebuild.ts';
import type { AdoptReport } from '../../core/report/reports.ts';
import type { LabState } from '../../core/state/model.ts';
import { acknowledgeHistory, classifyFence, releaseFence } from '../../core/state/operations.ts';
import { describeOrphanedNode, type OrphanedNode, unknownVmPrefix } from '../../core/state/orphans.ts';
import { allInstances } from '../../core/state/queries.ts';
import { findOrphanedNodes, requireRegistered, scanNodeDirectories } from '../../engine/inspect/orphans.ts';
import { withoutLogTruncation } from '../../engine/recovery/resolve.ts';
import {
  type AppliedSettings,
  findNodes,
  findUntrackedDisks,
  findUntrackedSavedFiles,
  type FoundNodes,
  observeForwards,
  readAppliedSettings,
  type UntrackedDisks,
  type UntrackedSavedFile,
} from '../../engine/recovery/scan.ts';
import { fingerprintChange, requireConfirmation, requireUnchanged } from '../../engine/runtime/confirmation.ts';
import { withLock } from '../../engine/runtime/lock.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { LabRequest } from '../specs.ts';

type AdoptRequest = LabRequest<'adopt'>;

type Damage = FailureOf<'state_damaged'>;

/** The differences between the state and the lab directory, and the state that resolves them. */
interface Adoption {
  /** The newest readable state. */
  readonly base: LabState | null;
  readonly damage: Damage | null;
  /** True if the state is older than the lab's files or VMs. */
  readonly isOutdated: boolean;
  /** The contents of the node directories. */
  readonly found: FoundNodes;
  /** Directories whose node.json describes a node that belongs elsewhere. */
  readonly misplaced: PlacedNodes['misplaced'];
  readonly adoptable: readonly FoundNode[];
  /** Nodes that are not adopted because their VMs may or may not be running. */
  readonly unverifiable: readonly FoundNode[];
  readonly disks: UntrackedDisks;
  readonly savedFiles: readonly UntrackedSavedFile[];
  /** The last applied spec, protection and port forwards of each instance, recovered from the saved manifests. */
  readonly appliedConfigs: AppliedSettings['appliedConfigs'];
  readonly vmsWithoutDirectory: readonly OrphanedNode[];
  /** The state to commit. */
  readonly rebuiltState: LabState;
}

/**
 * Prompts, then adds untracked nodes and disks to the state. Does not touch any VM or delete any file, and never
 * replaces state that a newer Paddock wrote.
 */
export async function adopt(ports: EnginePorts, request: AdoptRequest): Promise<Result<AdoptReport>> {
  const adoption = await readAndPlan(ports);
  if (!adoption.ok) return markNothingChanged(adoption);
  if (request.dryRun || isNoop(adoption.value)) return ok(adoptionReport(adoption.value));
  const confirmed = request.yes ? ok(undefined) : await confirm(ports, adoption.value);
  if (!confirmed.ok) return confirmed;
  const confirmedHash = request.yes ? null : fingerprint(ports, adoption.value).hash;
  // Damaged state cannot be locked, so it is checked again just before it is replaced.
  const current =
    request.yes || adoption.value.damage === null ? adoption : recheck(ports, await readAndPlan(ports), confirmedHash);
  if (!current.ok) return current;
  if (current.value.damage !== null) return replaceDamagedState(ports, current.value);
  const lock = { command: 'recover --adopt', signal: request.signal, whenFull: 'delete_old_versions' } as const;
  // Taking the lock normally truncates logs, but this command must change only the state.
  return withLock(withoutLogTruncation(ports), lock, async (session) => {
    const locked = recheck(ports, await planAdoption(ports, session.state, null), confirmedHash);
    if (!locked.ok) return locked;
    const committed = await session.commit(() => locked.value.rebuiltState);
    return committed.ok ? ok(adoptionReport(locked.value)) : committed;
  });
}

/** Fails with `not_adopted` if untracked nodes remain that need manual action. */
export async function requireAdopted(ports: EnginePorts): Promise<Result<void>> {
  const state = await ports.store.read();
  const registered = state.ok ? await requireRegistered(ports, state.value, 'all') : state;
  if (registered.ok) return ok(undefined);
  const found = registered.failures.flatMap((error) => (error.reason === 'unregistered_nodes' ? error.found : []));
  return found.length === 0 ? registered : fail(failure('not_adopted', { found }));
}

async function readAndPlan(ports: EnginePorts): Promise<Result<Adoption>> {
  const newest = await ports.store.read();
  const damage = newest.ok ? null : (newest.failures.find(isRepairable) ?? null);
  if (!newest.ok && damage === null) return newest;
  const readable = newest.ok ? newest : await ports.store.readLastGood();
  return readable.ok ? planAdoption(ports, readable.value, damage) : readable;
}

/** Damage is repaired by writing the next state version, so there must be a version number left. */
function isRepairable(error: Failure): error is Damage {
  return error.reason === 'state_damaged' && error.isMaxVersion !== true;
}

/** Compares the lab directory and the running VMs with `state`, and builds the corrected state. Read-only. */
async function planAdoption(
  ports: EnginePorts,
  state: LabState | null,
  damage: Damage | null,
): Promise<Result<Adoption>> {
  const found = await findNodes(ports);
  if (!found.ok) return found;
  const comparison = await scanNodeDirectories(ports, state);
  if (!comparison.ok) return comparison;
  const base = dropOutdatedNodes(comparison.value.state, found.value.nodes);
  const ownState = dropForeignLab(base, found.value.nodes);
  const { nodes, misplaced } = partitionByPlacement(found.value.nodes, ownState);
  const { adoptable, unverifiable } = classifyUntracked(nodes, ownState);
  const attachedDisks = nodes.flatMap(({ file }) => Object.values(file.disks));
  const disks = await findUntrackedDisks(ports, { state: ownState, referenced: attachedDisks });
  if (!disks.ok) return disks;
  // The fallback for damaged state may predate the last apply, so the settings of all nodes are read again.
  const settings = await readAppliedSettings(ports, damage === null ? adoptable : nodes);
  if (!settings.ok) return settings;
  const orphans = await findOrphanedNodes(ports, base);
  if (!orphans.ok) return orphans;
  const rebuilt = reconstructState({
    base,
    found: nodes.filter((node) => !unverifiable.includes(node)),
    retained: disks.value.known,
    folders: found.value.folders,
    ...settings.value,
    observedForwards: await observeForwards(ports, adoptable),
    at: ports.clock.now(),
    version: ports.version,
    sha256: ports.identifiers.sha256,
  });
  if (!rebuilt.ok) return rebuilt;
  return ok({
    base,
    damage,
    isOutdated: comparison.value.isOutdated || base !== comparison.value.state,
    found: found.value,
    misplaced,
    adoptable,
    unverifiable,
    disks: disks.value,
    // An open operation may have written a file that it has yet to record.
    savedFiles: rebuilt.value.operation === null ? await findUntrackedSavedFiles(ports, rebuilt.value) : [],
    appliedConfigs: settings.value.appliedConfigs,
    vmsWithoutDirectory: orphans.value.found.filter(({ folder }) => folder === null),
    rebuiltState: acknowledgeHistory(rebuilt.value, await ports.store.lastClosed(), ports.clock.now()),
  });
}

/**
 * Drops instances that the state records as never started although their VMs are running, so that they are adopted
 * again. The directory scan detects a past boot from the console log, so it misses a VM that has printed nothing yet.
 */
function dropOutdatedNodes(state: LabState | null, found: readonly FoundNode[]): LabState | null {
  const running = new Set(found.flatMap(({ folder, vm }) => (vm === null ? [] : [folder])));
  return state === null ? null : dropOutdatedInstances(state, running);
}

/** An unverifiable VM must not be adopted as stopped: it could be started twice or lose a disk while it runs. */
function classifyUntracked(
  nodes: readonly FoundNode[],
  state: LabState | null,
): Pick<Adoption, 'adoptable' | 'unverifiable'> {
  const instances = state === null ? [] : allInstances(state);
  const untracked = nodes.filter(({ file }) => !instances.some(({ uuid }) => uuid === file.uuid));
  return {
    adoptable: untracked.filter((node) => node.probeProblem === null),
    unverifiable: untracked.filter((node) => node.probeProblem !== null),
  };
}

function isNoop({ damage, isOutdated, adoptable, disks }: Adoption): boolean {
  return damage === null && !isOutdated && adoptable.length === 0 && disks.known.length === 0;
}

function confirm(ports: EnginePorts, adoption: Adoption): Promise<Result<void>> {
  const { damaged, adopted, retained, leftAlone } = adoptionReport(adoption);
  const source =
    adoption.base === null ? 'scratch, because no version is readable' : `version ${adoption.base.version}`;
  const namesWithoutSettings = adopted.flatMap((node) => (node.agreedOnFile ? [] : node.name)).join(', ');
  const lines = [
    ...(damaged === null ? [] : [`${damaged} is unreadable. The state will be rebuilt from ${source}`]),
    ...adopted.map(describeNode),
    ...retained.map(({ node, disk, file }) => `  adopts retained disk ${disk} of ${node} (${file})`),
    ...leftAlone.map(({ path, problem }) => `  skips ${path}: ${problem}`),
    ...(namesWithoutSettings === ''
      ? []
      : [`  no protection or port settings were saved for ${namesWithoutSettings}; the next up applies them`]),
    '  changes only the state',
  ];
  return requireConfirmation(ports, {
    command: 'recover --adopt',
    lines,
    expected: 'adopt',
    nonInteractiveCommand: confirmedCommandLine('recover', { adopt: true }),
  });
}

function describeNode({ name, uuid, address, state, pid, protect }: AdoptReport['adopted'][number]): string {
  const process = pid === null ? '' : ` as pid ${pid}`;
  return `  adopts node ${name} (${address}, UUID ${uuid}), ${state}${process}${protect ? ', protected' : ''}`;
}

/** Fails if the adoption differs from the confirmed one, unless another command has already completed it. */
function recheck(ports: EnginePorts, adoption: Result<Adoption>, confirmedHash: string | null): Result<Adoption> {
  if (!adoption.ok || isNoop(adoption.value)) return adoption;
  const unchanged = requireUnchanged(confirmedHash, fingerprint(ports, adoption.value));
  return unchanged.ok ? adoption : unchanged;
}

function fingerprint(ports: EnginePorts, adoption: Adoption): CurrentPlan {
  const { adopted, retained } = adoptionReport(adoption);
  const nodes = adopted.map((details) => ({ node: details.name, details }));
  const disks = retained.map((details) => ({ node: details.node, details }));
  return fingerprintChange(ports, [...nodes, ...disks], ['recover', '--adopt', '--dry-run']);
}

/**
 * Writes the rebuilt state without the lock, which is stored in the damaged version. Fails unless the lock owner in the
 * last good version has exited. A later owner competes for the same version number, so only one commit can succeed.
 */
async function replaceDamagedState(ports: EnginePorts, adoption: Adoption): Promise<Result<AdoptReport>> {
  const { fence } = adoption.rebuiltState;
  const claim = classifyFence(fence, (owner) => ports.processes.checkLiveness(owner));
  if (claim.kind !== 'free') {
    const { command, identity, since } = claim.owner;
    const owner = { command, pid: identity.pid, since };
    return fail(
      claim.kind === 'held'
        ? failure('deployment_busy', { ...owner, waitedMs: 0 })
        : failure('owner_unverifiable', owner),
    );
  }
  // The fence is the lock as stored in the state, and its epoch increases with each owner. It never grows faster than
  // the state version, so this exceeds the epoch of every earlier owner.
  const epoch = fence.epoch + 1 + damagedVersion(adoption.damage);
  const committed = await ports.store.rebuild(releaseFence({ ...adoption.rebuiltState, fence: { ...fence, epoch } }));
  return committed.ok ? ok(adoptionReport(adoption)) : committed;
}

/** Reads the version number from the name of the damaged state file. */
function damagedVersion(damage: Damage | null): number {
  return Number(/(\d{10})\.json$/u.exec(damage?.file ?? '')?.[1] ?? 0);
}

function adoptionReport({
  damage,
  misplaced,
  adoptable,
  unverifiable,
  disks,
  savedFiles,
  found,
  appliedConfigs,
  vmsWithoutDirectory,
}: Adoption): AdoptReport {
  return {
    damaged: damage?.file ?? null,
    adopted: adoptable.map(({ file, folder, vm, hasRun }) => ({
      name: file.name,
      uuid: file.uuid,
      folder,
      address: file.spec.address,
      state: vm === null ? (hasRun ? 'stopped' : 'creating') : vm.paused ? 'paused' : 'running',
      pid: vm?.identity.pid ?? null,
      protect: appliedConfigs.get(file.uuid)?.protect ?? false,
      // True if the node's protection and port settings were recovered from an archived operation.
      agreedOnFile: appliedConfigs.get(file.uuid)?.isArchived ?? false,
    })),
    retained: disks.known.map(({ node, disk, file }) => ({ node, disk, file })),
    // The VMs, directories and files that are not adopted, each with the reason.
    leftAlone: [
      ...vmsWithoutDirectory.map((vm) => ({ path: describeOrphanedNode(vm), problem: missingDirectoryHint(vm) })),
      ...misplaced.map(({ folder, problem }) => ({ path: folder, problem })),
      ...unverifiable.map(({ folder, probeProblem }) => ({
        path: folder,
        problem: `${unknownVmPrefix} ${probeProblem ?? ''}`,
      })),
      ...found.unreadable.map(({ folder, problem }) => ({ path: folder, problem })),
      ...disks.unidentified.map((path) => ({ path, problem: 'the history does not show which node owned this disk' })),
      ...savedFiles.map(({ path, sizeBytes }) => ({
        path,
        problem: `the state has no record of this snapshot or suspension, so the file (${displaySize(sizeBytes)}) can be deleted`,
      })),
    ],
  };
}

function missingDirectoryHint({ made: identity }: OrphanedNode): string {
  return `its node directory is missing. Restore the directory, or copy its disks from /proc/PID/fd (Linux only) while it is running and then run stop --force ${identity?.name ?? ''} in this lab`;
}
