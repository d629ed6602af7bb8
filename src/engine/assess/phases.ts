// Turns the needs of the nodes into steps, and orders them in phases.
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { mayComeFromTemplate } from '../../core/copy/cache-scope.ts';
import type { Action, ActionKind, ActionOf, Authorized } from '../../core/plan/actions.ts';
import { type StepKind, stepKinds } from '../../core/plan/step-kinds.ts';
import {
  creationRollbackActions,
  labCleanupActions,
  recreateRollbackActions,
  reformatActions,
  stepActions,
} from '../../core/plan/steps.ts';
import { needsReboot } from '../../core/recovery/evidence.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { createSteps } from '../../core/state/operations.ts';
import { findInstance } from '../../core/state/queries.ts';
import type { NodeRun, NodeStep } from '../runtime/effects.ts';
import type { OperationPlan } from '../runtime/operation.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { announceFailures } from '../runtime/report.ts';
import { hasNoneStopped, type Phase, stepsOf, type Task, tasksOf } from '../runtime/scheduler.ts';
import { allocateAddedDisks } from './added-disks.ts';
import type { Assessment } from './host.ts';
import { editedDestinations, type NodeNeed, recordWithPendingResize } from './needs.ts';
import type { NewInstances } from './new-instances.ts';
import { peerAddressTasks } from './peer-addresses.ts';
import { peerKeyTasks } from './peer-keys.ts';

export interface PhaseOptions {
  /** With `running`, the steps that log in to a guest are left out. */
  readonly wait?: boolean;
  /** Rolls back a new node that fails before its VM has run. A failed recreate is always rolled back. */
  readonly rollback?: boolean;
  /** Reformats the data disks that guest setup proves corrupt. The user must have confirmed that. */
  readonly resetCorruptDisks?: boolean;
}

type LockedAssessment = Assessment & { readonly state: LabState; readonly nodesToPark: ReadonlySet<NodeName> };

/** The steps of one node, divided among the phases. */
interface NodeSteps {
  readonly node: NodeNeed;
  readonly early: readonly NodeStep[];
  readonly takeAddress: readonly NodeStep[];
  readonly together: readonly NodeStep[];
  readonly stopParked: readonly NodeStep[];
  readonly main: readonly NodeStep[];
}

/**
 * Most steps belong to the main phase, in which no node waits for another. The other phases are empty unless needed:
 * 1. New nodes get their host keys, so that the control node's setup receives them all. Nodes that swap addresses
 *    release their old address.
 * 2. If they all did, those nodes start. Only then does the state show a rollback which old addresses are free.
 * 3. Guests that continue from memory, or that are suspended, do so at one instant. The nodes from a template do so
 *    only if the files of all of them are complete.
 * 4. The parked VMs whose replacements run are ended, even after an interrupt.
 * 5. The main phase, with each node's reformats and rollback.
 * 6. The control node receives the host keys that changed, even after a failure. If all nodes come from a template, their
 *    keys are final after phase 3, so a control node without other work does this in the main phase. Running nodes
 *    outside the scope receive the server addresses that changed.
 * 7. Lab-wide deletions run if every node succeeded.
 */
export function planPhases(
  ports: EnginePorts,
  assessment: LockedAssessment,
  instances: NewInstances,
  options: PhaseOptions,
): Pick<OperationPlan, 'phases' | 'steps'> {
  const { needs, plan } = assessment;
  const movesAddress = new Set(plan?.takenAddresses.flatMap(({ node, holder }) => [node, holder]));
  const nodes = needs.map((node) => {
    const added = allocateAddedDisks(ports, assessment.state, node);
    const extras = { ...added, parks: assessment.nodesToPark.has(node.name) };
    const steps = createSteps(withoutLogins(nodeActions(node, instances.get(node.name), extras), options));
    return divideSteps(node, steps, { movesAddress: movesAddress.has(node.name) });
  });
  const tasks = (phase: 'early' | 'takeAddress' | 'together'): readonly Task[] =>
    tasksOf(nodes.flatMap((node) => node[phase]));
  const takeAddress = tasks('takeAddress');
  const peerKeys = options.wait === false ? [] : peerKeyTasks(ports, assessment, instances);
  const addresses = options.wait === false ? [] : peerAddressTasks(ports, assessment, peerKeys);
  const sendsKeysEarly = nodes.every((each) => isCopy(each) && peerKeys.every(({ node }) => node !== each.node.name));
  const cleanup = labCleanupPhases(ports, assessment);
  return {
    phases: [
      { tasks: tasks('early') },
      { tasks: takeAddress, needs: takeAddress.map(({ node }) => node) },
      { tasks: tasks('together'), together: true, needs: nodes.filter(isCopy).map(({ node }) => node.name) },
      { tasks: nodes.flatMap(stopParkedTasks), despite: 'interrupt' },
      { tasks: [...nodes.map((node) => mainTask(ports, node, options)), ...(sendsKeysEarly ? peerKeys : [])] },
      { tasks: [...(sendsKeysEarly ? [] : peerKeys), ...addresses], despite: 'failure' },
      ...cleanup,
    ],
    steps: [
      ...nodes.flatMap(allSteps),
      ...stepsOf({ tasks: [...peerKeys, ...addresses] }),
      ...cleanup.flatMap(stepsOf),
    ],
  };
}

function nodeActions(
  node: NodeNeed,
  newInstance: NodeRecord | undefined,
  extras: ReturnType<typeof allocateAddedDisks> & { readonly parks: boolean },
): readonly Authorized<Action>[] {
  const { need, others } = node;
  if (need === 'nothing') return [];
  const record = recordWithPendingResize(node) ?? node.record ?? newInstance;
  if (record === undefined) throw new Error(`no instance was allocated for ${node.name}`);
  return stepActions(node.grant, {
    record,
    ...extras,
    vm: node.vm,
    launched: node.launched === 'own',
    guest: need === 'set_up' ? 'silent' : 'not_asked',
    others: need === 'replace' ? { ...others, replacement: others.replacement ?? newInstance ?? null } : others,
    ...(need !== 'replace' && { destinations: editedDestinations(node) }),
    ...(node.changesForwards && { forwards: node.forwards }),
  });
}

/** `--no-wait` drops guest setup and all later steps, so a superseded instance stays until the guest is ready. */
function withoutLogins(actions: readonly Authorized<Action>[], { wait }: PhaseOptions): readonly Authorized<Action>[] {
  const setupIndex = actions.findIndex((action) => action.kind === 'set_up_guest');
  return wait !== false || setupIndex === -1 ? actions : actions.slice(0, setupIndex);
}

function divideSteps(
  node: NodeNeed,
  steps: readonly NodeStep[],
  { movesAddress }: { readonly movesAddress: boolean },
): NodeSteps {
  const lengthThrough = (kind: ActionKind): number => steps.findIndex(({ action }) => action.kind === kind) + 1;
  const none = { node, early: [], takeAddress: [], together: [], stopParked: [], main: [] };
  const started = lengthThrough('start_vm');
  const replaced = lengthThrough('park_vm') > 0 ? started + 1 : started;
  if (steps.some(attachesMemory) && !movesAddress)
    return {
      ...none,
      early: steps.slice(0, started - 1),
      together: steps.slice(started - 1, started),
      stopParked: steps.slice(started, replaced),
      main: steps.slice(replaced),
    };
  if (movesAddress && started > 0)
    return {
      ...none,
      early: steps.slice(0, started - 1),
      takeAddress: steps.slice(started - 1, started),
      main: steps.slice(started),
    };
  if (node.need === 'suspend') return { ...none, together: steps };
  if (continuesFromMemory(node)) return { ...none, together: steps.slice(0, started), main: steps.slice(started) };
  const keyed = lengthThrough('write_node_record') === 1 ? lengthThrough('create_host_key') : 0;
  return { ...none, early: steps.slice(0, keyed), main: steps.slice(keyed) };
}

function attachesMemory({ action }: NodeStep): boolean {
  return action.kind === 'attach_memory';
}

function isCopy({ early }: NodeSteps): boolean {
  return early.some(attachesMemory);
}

function continuesFromMemory({ need, record, evidence }: NodeNeed): boolean {
  const isPaused = evidence?.kind === 'running' && evidence.paused && !needsReboot(evidence);
  return record?.suspended === undefined ? need === 'start' && isPaused : need === 'start' || need === 'create';
}

function allSteps({ early, takeAddress, together, stopParked, main }: NodeSteps): readonly NodeStep[] {
  return [...early, ...takeAddress, ...together, ...stopParked, ...main];
}

function stopParkedTasks({ node: { name, record }, stopParked }: NodeSteps): readonly Task[] {
  const isReplaced = ({ nodes }: LabState): boolean => nodes[name]?.uuid !== record?.uuid;
  return tasksOf(stopParked).map((task) => ({ ...task, when: isReplaced }));
}

function mainTask(ports: EnginePorts, steps: NodeSteps, options: PhaseOptions): Task {
  const { node, main } = steps;
  const actions = allSteps(steps).map(({ action }) => action);
  return {
    node: node.name,
    steps: main,
    ...(options.resetCorruptDisks === true && { followUp: (state: LabState) => reformatSteps(ports, state, actions) }),
    rollback: (state, run) => createSteps(rollbackActions(node, state, run, options), { part: 'undo' }),
    onEnd: (run) => {
      announceFailures(ports, node.name, run.failures);
      const result = run.stage === null ? resultOf(node, actions) : undefined;
      if (result !== undefined) ports.events.emit({ kind: 'node_finished', node: node.name, result, detail: null });
    },
  };
}

function resultOf({ need }: NodeNeed, actions: readonly Action[]): StepKind['result'] {
  const last = actions.findLast(({ kind }) => kind !== 'discard_memory' && kind !== 'remove_retained_disk');
  const result = last === undefined ? undefined : stepKinds[last.kind].result;
  // Finishing the disk growth of an earlier command is not reported as a resize.
  return result === 'resized' && need !== 'resize' ? 'ready' : result;
}

/** Returns the steps that reformat the data disks that guest setup proved to be corrupt. */
async function reformatSteps(
  { hypervisor, layout, clock }: EnginePorts,
  state: LabState,
  actions: readonly Authorized<Action>[],
): Promise<readonly NodeStep[]> {
  const setup = actions.findLast(
    (action): action is Authorized<ActionOf<'set_up_guest'>> => action.kind === 'set_up_guest',
  );
  const record = setup === undefined ? undefined : findInstance(state, setup);
  if (setup === undefined || record === undefined) return [];
  const existingSnapshots = new Map<Uuid, readonly string[]>();
  for (const { diskUuid, file, outputs } of record.disks) {
    if (typeof outputs.damage !== 'string') continue;
    const image = await hypervisor.inspectImage(layout.absolute(file));
    if (image.ok)
      existingSnapshots.set(
        diskUuid,
        image.value.snapshots.map(({ name }) => name),
      );
  }
  return createSteps(reformatActions(setup, { record, at: clock.now(), existingSnapshots }), { part: 'reset' });
}

function rollbackActions(
  { grant, need, record, vm }: NodeNeed,
  state: LabState,
  run: NodeRun,
  options: PhaseOptions,
): readonly Authorized<Action>[] {
  if (grant.kind === 'recreate' && need === 'replace')
    return withoutLogins(recreateRollbackActions(grant, state, { vm: vm === 'running' ? vm : 'not_running' }), options);
  if (grant.kind !== 'create' || record !== null) return [];
  const isUnusableCopy = state.nodes[grant.node]?.origin !== undefined && run.failures.some(mayComeFromTemplate);
  return options.rollback === true || failedOnShareSource(run) || isUnusableCopy
    ? creationRollbackActions(grant, state)
    : [];
}

/** A wrong share path always rolls back. The VM never ran, and keeping the node would block the corrected manifest. */
function failedOnShareSource({ stage, failures }: NodeRun): boolean {
  return stage === 'start_shares' && failures.length > 0 && failures.every(({ reason }) => reason === 'share_source');
}

/** Deletes the retained disks and then, for a purge, the keys and the state. */
function labCleanupPhases(ports: EnginePorts, { state, grants }: LockedAssessment): readonly Phase[] {
  const grant = grants.find((each) => each.kind === 'purge' || each.kind === 'delete_retained');
  if (grant === undefined) return [];
  const uuid = state.lab?.id ?? ports.identifiers.uuid();
  // Step IDs are assigned in one call so that they stay unique when two retained disks have the same path.
  return createSteps(labCleanupActions(grant, { retained: state.retained, uuid })).map((step) => {
    const { node } = step.action;
    const onEnd = (run: NodeRun): void => {
      announceFailures(ports, node, run.failures);
    };
    return { tasks: [{ node, steps: [step], onEnd }], when: hasNoneStopped };
  });
}
