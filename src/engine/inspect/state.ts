// Builds a best-effort view of the state, so that users can reach and stop VMs when the state is damaged or lost.
import type { NodeName } from '../../core/base/primitives.ts';
import { type Failure, ok, type Result } from '../../core/errors/result.ts';
import { adoptionNote, type FoundNode, partitionByPlacement } from '../../core/recovery/adopt.ts';
import { dropForeignLab, reconstructState } from '../../core/recovery/rebuild.ts';
import type { RegistrationStatus, LabState } from '../../core/state/model.ts';
import { allInstances } from '../../core/state/queries.ts';
import { type NodeScanPorts, findNodes } from '../recovery/scan.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { readStateOrLastValid, type StateWithNote, scanNodeDirectories } from './orphans.ts';

export type BestEffortPorts = NodeScanPorts & Pick<EnginePorts, 'store' | 'clock' | 'identifiers' | 'version'>;

export interface BestEffortState extends StateWithNote {
  /** Nodes that are missing from the state and known only from their node.json. */
  readonly fromDirectories: readonly NodeName[];
  /** The registration status of the state as a whole. Nodes in `fromDirectories` are unregistered regardless. */
  readonly registration: RegistrationStatus;
  /** False if the lab-wide settings also come from node.json files. */
  readonly hasStoredSettings: boolean;
}

/** Reads the latest valid state and adds the nodes that only a node.json describes. The result is never committed. */
export async function readBestEffortState(ports: BestEffortPorts): Promise<Result<BestEffortState>> {
  const read = await readStateOrLastValid(ports);
  const stateFailure = read.ok ? null : (read.failures.find(isStateFailure) ?? null);
  if (!read.ok && stateFailure === null) return read;
  const registration = stateFailure?.reason === 'state_newer_schema' ? 'newer' : isDamaged(read) ? 'lost' : 'recorded';
  const unmodified: Result<BestEffortState> = read.ok
    ? ok({ ...read.value, fromDirectories: [], registration, hasStoredSettings: true })
    : read;
  const base = read.ok ? read.value.state : null;
  const scan = await scanNodeDirectories(ports, base);
  if (!scan.ok) return unmodified;
  if (!scan.value.unlisted.some(({ identity }) => identity !== null)) {
    if (!scan.value.isOutdated || !unmodified.ok) return unmodified;
    const note = 'the state is an outdated copy. To update it, run recover --adopt in this lab';
    return ok({ ...unmodified.value, state: scan.value.state, note });
  }
  const { isForeign, isOutdated } = scan.value;
  const rebuilt = await rebuildFromDirectories(ports, scan.value.state);
  if (rebuilt === null || rebuilt.fromDirectories.length === 0) return unmodified;
  const { state, fromDirectories } = rebuilt;
  const mismatch = isOutdated
    ? 'the state is an outdated copy'
    : `the state does not list ${fromDirectories.join(', ')}`;
  const cause = stateFailure === null ? mismatch : `${stateFailure.file}: cannot be used`;
  const source =
    fromDirectories.length === 1 ? `the node.json of ${fromDirectories[0] ?? ''}` : "each node's node.json";
  const prefix = read.ok && read.value.note !== null ? `${read.value.note}; ` : '';
  return ok({
    state,
    fromDirectories,
    registration,
    hasStoredSettings: !isForeign && (base?.lab ?? null) !== null,
    note: `${prefix}${cause}; using ${source} instead; ${recoveryHint(registration, rebuilt)}`,
  });
}

/** Returns a node's registration status, which determines the commands that may act on it. */
export function registrationStatus(
  { registration, fromDirectories }: BestEffortState,
  node: NodeName,
): RegistrationStatus {
  return registration === 'recorded' && fromDirectories.includes(node) ? 'lost' : registration;
}

type StateFailure = Extract<Failure, { readonly reason: 'state_damaged' | 'state_newer_schema' }>;

function isStateFailure(failure: Failure): failure is StateFailure {
  return failure.reason === 'state_damaged' || failure.reason === 'state_newer_schema';
}

function isDamaged(read: Result<StateWithNote>): boolean {
  return !read.ok || read.value.note !== null;
}

function recoveryHint(registration: RegistrationStatus, { fromDirectories, unverifiable }: RebuiltState): string {
  return registration === 'newer'
    ? 'this version of Paddock can only inspect, log in to and stop nodes. Other commands need a newer version'
    : adoptionNote(fromDirectories, unverifiable);
}

interface RebuiltState extends Pick<BestEffortState, 'state' | 'fromDirectories'> {
  /** The nodes in `fromDirectories` whose power state cannot be determined. */
  readonly unverifiable: readonly NodeName[];
}

async function rebuildFromDirectories(ports: BestEffortPorts, base: LabState | null): Promise<RebuiltState | null> {
  const found = await findNodes(ports);
  if (!found.ok) return null;
  const { folders } = found.value;
  const ownState = dropForeignLab(base, found.value.nodes);
  const nodes = selectInstances(partitionByPlacement(found.value.nodes, ownState).nodes, ownState);
  const rebuilt = reconstructState({
    base,
    found: nodes,
    retained: [],
    folders,
    // Applied specs and the control role are not needed to reach or stop a VM.
    appliedConfigs: new Map(),
    control: { holder: null, key: null },
    at: ports.clock.now(),
    version: ports.version,
    sha256: ports.identifiers.sha256,
  });
  if (!rebuilt.ok) return null;
  const unlisted = nodes.filter(({ file: { name, uuid } }) => ownState?.nodes[name]?.uuid !== uuid);
  const namesOf = (list: typeof nodes): readonly NodeName[] => list.map(({ file }) => file.name);
  return {
    state: rebuilt.value,
    fromDirectories: namesOf(unlisted),
    unverifiable: namesOf(unlisted.filter(({ probeProblem }) => probeProblem !== null)),
  };
}

/**
 * Chooses among instances that share a name: those in the state, else the only instance, else the only running
 * instance. A node that is still ambiguous is omitted.
 */
function selectInstances(found: readonly FoundNode[], ownState: LabState | null): readonly FoundNode[] {
  const recorded = ownState === null ? [] : allInstances(ownState).filter(({ phase }) => phase !== 'destroyed');
  return found.filter(({ file, vm }) => {
    const known = recorded.filter(({ name }) => name === file.name);
    if (known.length > 0) return known.some(({ uuid }) => uuid === file.uuid);
    const instances = found.filter((other) => other.file.name === file.name);
    return instances.length === 1 || (vm !== null && instances.filter((other) => other.vm !== null).length === 1);
  });
}
