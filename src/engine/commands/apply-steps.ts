// Turns a prepared plan into an operation: allocates new instances, builds each node's steps, and runs them.
import type { NodeName } from '../../core/base/primitives.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { knowsPeer } from '../../core/guest/pending.ts';
import { plannedLab } from '../../core/guest/setup.ts';
import type { StoredImage } from '../../core/image/records.ts';
import type { Action, Authorized } from '../../core/plan/actions.ts';
import { appliedNode, commitApplied, effectiveControlNode, peerUpdateTiming } from '../../core/plan/desired.ts';
import { matchRetainedDisks } from '../../core/plan/disks.ts';
import {
  peerUpdateActions,
  stepActions,
  type StepGrant,
  creationRollbackActions,
  recreateRollbackActions,
} from '../../core/plan/steps.ts';
import { chooseFirmware } from '../../core/spec/vm.ts';
import { reattachableDisks } from '../../core/state/disks.ts';
import type { LabRecord, NodeRecord, LabState } from '../../core/state/model.ts';
import { updateNode, assignControlRole, newNodeRecord } from '../../core/state/nodes.ts';
import { newOperation, createSteps } from '../../core/state/operations.ts';
import { reservedPorts } from '../../core/state/queries.ts';
import { commitResize } from '../../core/state/resize.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import { requestedOptions } from '../runtime/context.ts';
import {
  type NodeRun,
  type NodeStep,
  type NodeWork,
  executeOperation,
  type OperationOutcome,
} from '../runtime/executor.ts';
import type { StateSession } from '../runtime/lock.ts';
import type { EnginePorts, PlannedRequest } from '../runtime/ports.ts';
import {
  defersResize,
  recordWithPendingResize,
  needsNewInstance,
  type NodeNeed,
  type PreparedPlan,
} from './apply-assess.ts';

interface PlanRun {
  readonly request: PlannedRequest;
  readonly prepared: PreparedPlan;
}

/** The instances that this operation creates, either as new nodes or as replacements. */
type NewInstances = ReadonlyMap<NodeName, NodeRecord>;

/** Records and runs the steps of a plan. The caller must hold the lock. */
export async function runPlan(
  ports: EnginePorts,
  session: StateSession,
  run: PlanRun,
): Promise<Result<OperationOutcome>> {
  const { request, prepared } = run;
  const allocated = await allocateInstances(ports, session.state, prepared);
  if (!allocated.ok) return allocated;
  const instances = allocated.value;
  const nodes = prepared.needs.map((node) => nodeWork(ports, session, { ...run, instances }, node));
  const peerKeyUpdate = hostKeyDistribution(ports, session, run, instances);
  const steps = [...nodes.flatMap((node) => node.steps), ...(peerKeyUpdate?.steps ?? [])];
  const replaced = prepared.needs.filter(({ need }) => need === 'replace');
  return executeOperation(ports, session, {
    operation: plannedOperation(ports, run, steps),
    lab: session.state.lab ?? newLab(ports, prepared),
    created: [...instances.values()].filter(({ name }) => !replaced.some((node) => node.name === name)),
    replacements: replaced.flatMap(({ name, desired }) => {
      const record = instances.get(name);
      return record === undefined ? [] : [{ record, applied: appliedNode(desired) }];
    }),
    savedManifest: request.savedManifest,
    nodes,
    peerKeyUpdate,
    onOpen: initialUpdate(ports, prepared),
    onClose: (state, runs) => finalUpdate(ports, state, run, runs),
    signal: request.signal,
  });
}

function plannedOperation(ports: EnginePorts, { request, prepared }: PlanRun, steps: readonly NodeStep[]) {
  const { source, planHash } = prepared.plan;
  return newOperation({
    id: ports.identifiers.uuid(),
    command: request.command,
    startedAt: ports.clock.now(),
    manifest:
      source.kind === 'applied' ? null : { path: source.kind === 'file' ? source.path : '-', sha256: source.sha256 },
    ...(request.workingDirectory !== undefined && { workingDirectory: request.workingDirectory }),
    planHash: request.expectPlan ?? planHash,
    scope: prepared.needs.map((node) => node.name),
    asked: requestedOptions(request),
    steps,
  });
}

/** Records the control node, the name of its key, and pending resizes before any guest is changed. */
function initialUpdate(ports: EnginePorts, { plan, needs }: PreparedPlan): (state: LabState) => LabState {
  const controlKey = ports.identifiers.uuid();
  return (state) => {
    const withControl = assignControlRole(state, {
      control: effectiveControlNode(plan, state.lab),
      controlKey,
    });
    const resizing = needs.flatMap((node) => recordWithPendingResize(node) ?? []);
    return resizing.reduce((state, record) => updateNode(record.name, () => record)(state), withControl);
  };
}

/** Records which specs or sizes the operation applied. */
function finalUpdate(
  ports: EnginePorts,
  state: LabState,
  run: PlanRun,
  runs: ReadonlyMap<NodeName, NodeRun>,
): LabState {
  const { prepared, request } = run;
  if (request.command !== 'resize') return commitApplied(state, prepared.plan, appliedNodeNames(state, prepared));
  const resized = prepared.needs.map((node) => node.name).filter((name) => runs.get(name)?.stage === null);
  return commitResize(state, resized, ports.identifiers.sha256);
}

/**
 * A spec counts as applied once the VM has run with it, even if the guest is not ready. A recreate that was rolled back
 * or has not switched instances applies nothing.
 */
function appliedNodeNames(state: LabState, { needs, plan, portConflicts }: PreparedPlan): readonly NodeName[] {
  return needs
    .filter((node) => !portConflicts.has(node.name) && !defersResize(node, plan))
    .filter(({ name, need, desired }) => {
      if (state.nodes[name]?.phase !== 'committed' || hasUnappliedChange(state, name)) return false;
      return need !== 'replace' || state.lab?.applied[name]?.specHash === desired.specHash;
    })
    .map(({ name }) => name);
}

/** True if the step that changes the node's port forwards or shares did not complete. */
function hasUnappliedChange({ operation }: LabState, name: NodeName): boolean {
  const step = operation?.steps.find(
    ({ action }) => (action.kind === 'forward_ports' || action.kind === 'set_shares') && action.node === name,
  );
  return step !== undefined && step.state !== 'complete';
}

/** Builds the steps of one node and their rollback. */
function nodeWork(
  ports: EnginePorts,
  session: StateSession,
  { request, prepared, instances }: PlanRun & { readonly instances: NewInstances },
  node: NodeNeed,
): NodeWork {
  const actions = nodeActions(node, instances.get(node.name));
  // Nodes can swap addresses, so all nodes involved pause before starting until the addresses are released.
  const movesAddress = prepared.plan.takenAddresses.some((move) => [move.node, move.holder].includes(node.name));
  const startIndex = actions.findIndex(({ kind }) => kind === 'start_vm');
  return {
    context: {
      ports,
      session,
      name: node.name,
      instanceUuid: null,
      host: prepared.findings?.host ?? null,
      // A resize applies only sizes. Peers, names and roles keep their applied values.
      lab: request.command === 'resize' ? null : plannedLab(prepared.plan, session.state),
      forwards: node.desired.ports,
      portConflicts: prepared.portConflicts.get(node.name),
      userData: request.userData,
      signal: request.signal,
    },
    steps: createSteps(applyWaitMode(actions, request.wait)),
    ...(movesAddress && startIndex !== -1 ? { barrierIndex: startIndex } : {}),
    ...rollbackFor(node, request),
  };
}

function nodeActions(node: NodeNeed, newInstance: NodeRecord | undefined): readonly Authorized<Action>[] {
  const { need, others } = node;
  const record = recordWithPendingResize(node) ?? node.record ?? newInstance;
  if (record === undefined) throw new Error(`no instance was allocated for ${node.name}`);
  if (need === 'nothing') return [];
  return stepActions(node.grant, {
    record,
    vm: node.vm,
    launched: node.launched === 'own',
    guest: need === 'set_up' ? 'silent' : 'not_asked',
    others: need === 'replace' ? { ...others, replacement: others.replacement ?? newInstance ?? null } : others,
    ...(node.forwards === 'differ' ? { forwards: node.desired.ports } : {}),
  });
}

/** `--no-wait` drops guest setup and all later steps, so a superseded instance stays until the guest is ready. */
function applyWaitMode(
  actions: readonly Authorized<Action>[],
  wait: PlannedRequest['wait'],
): readonly Authorized<Action>[] {
  const setupIndex = actions.findIndex((action) => action.kind === 'set_up_guest');
  return wait === 'ready' || setupIndex === -1 ? actions : actions.slice(0, setupIndex);
}

function rollbackFor(node: NodeNeed, request: PlannedRequest): Pick<NodeWork, 'undo'> {
  const { grant, need, record, vm } = node;
  if (isGrant(grant, 'recreate') && need === 'replace') {
    return { undo: (state) => applyWaitMode(recreateRollbackActions(grant, state, { vm }), request.wait) };
  }
  const isNew = need === 'create' && record === null;
  if (!isNew || !isGrant(grant, 'create')) return {};
  const shouldRollBack = (run: NodeRun): boolean => request.onFailure === 'undo' || failedOnShareSource(run);
  return { undo: (state, run) => (shouldRollBack(run) ? creationRollbackActions(grant, state) : []) };
}

/** A wrong share path always rolls back. The VM never ran, and keeping the node would block the corrected manifest. */
function failedOnShareSource({ stage, failures }: NodeRun): boolean {
  return stage === 'start_shares' && failures.length > 0 && failures.every(({ reason }) => reason === 'share_source');
}

function isGrant<K extends StepGrant['kind']>(
  grant: Authorized<StepGrant>,
  kind: K,
): grant is Authorized<Extract<StepGrant, { kind: K }>> {
  return grant.kind === kind;
}

/**
 * Builds the final step, which sends new peer host keys to the control node. Returns null if the step is not needed.
 * A stopped control node causes a warning and receives the keys at its next start.
 */
function hostKeyDistribution(
  ports: EnginePorts,
  session: StateSession,
  run: PlanRun,
  instances: NewInstances,
): NodeWork | null {
  const { request, prepared } = run;
  const { lab, nodes } = session.state;
  const name = effectiveControlNode(prepared.plan, lab);
  if (lab === null || name === null || lab.control !== name || request.wait !== 'ready') return null;
  const controlNeed = prepared.needs.find((node) => node.name === name);
  const control =
    controlNeed?.need === 'replace' ? (controlNeed.others.replacement ?? instances.get(name)) : nodes[name];
  if (control === undefined) return null;
  const runsSetup = controlNeed !== undefined && controlNeed.need !== 'nothing' && controlNeed.need !== 'forward';
  // Setup already delivers the keys of new nodes. Only replaced nodes change their keys after that.
  const peers = prepared.needs
    .filter((node) => node.name !== name && (runsSetup ? node.need === 'replace' : !knowsHostKey(control, node)))
    .map((node) => node.name);
  const actions = peerUpdateActions(prepared.grants, { control, peers });
  const delivery = runsSetup ? 'now' : peerUpdateTiming(control, lab);
  if (actions.length > 0 && delivery === 'stopped') {
    ports.events.emit({ kind: 'warning', node: name, warning: warning('control_node_stopped', { peers }) });
  }
  if (actions.length === 0 || delivery !== 'now') return null;
  const host = prepared.findings?.host ?? null;
  const context = { ports, session, name, host, instanceUuid: null, lab: null, forwards: [], userData: new Map() };
  return { context: { ...context, signal: request.signal }, steps: createSteps(actions) };
}

/** A replaced node gets a new key, and a partly created node may not have a key yet. */
function knowsHostKey(control: NodeRecord, { need, record }: NodeNeed): boolean {
  if (need === 'replace' || record === null) return false;
  const hasKey = typeof record.hostKey.outputs.publicKey === 'string';
  return (hasKey || need !== 'create') && knowsPeer(control, record);
}

/** Chooses the UUIDs, SSH port and machine type of each new instance. A replacement keeps the node's SSH port. */
async function allocateInstances(
  ports: EnginePorts,
  state: LabState,
  { needs, findings, plan }: PreparedPlan,
): Promise<Result<NewInstances>> {
  const instances = new Map<NodeName, NodeRecord>();
  if (findings === null) return ok(instances);
  const reserved = reservedPorts(
    state,
    needs.flatMap(({ desired }) => desired.ports),
  );
  for (const { spec } of needs.filter(needsNewInstance).map((node) => node.desired)) {
    const current = state.nodes[spec.name];
    const currentPort = current === undefined || current.phase === 'destroyed' ? null : current.sshPort;
    const sshPort = currentPort === null ? await ports.resources.freeLoopbackPort(reserved) : ok(currentPort);
    if (!sshPort.ok) return sshPort;
    reserved.push(sshPort.value);
    const image = findings.images.get(spec.name);
    if (image === undefined) throw new Error(`preflight found no image for ${spec.name}`);
    const record = newNodeRecord({
      spec,
      uuid: ports.identifiers.uuid(),
      createdAt: ports.clock.now(),
      labSettings: { envelope: plan.envelope, runtime: plan.runtime },
      machine: pinnedMachine(image, findings),
      image: { selector: spec.image, digest: image.digest, path: image.file },
      sshPort: sshPort.value,
      diskUuids: Object.fromEntries(spec.disks.map((disk) => [disk.id, ports.identifiers.uuid()])),
      retained: matchRetainedDisks(spec.disks, reattachableDisks(state, spec)).map(({ disk }) => disk),
    });
    instances.set(spec.name, record);
  }
  return ok(instances);
}

function pinnedMachine(image: StoredImage, { host }: PreflightResult) {
  const [newest] = host.features.machines;
  if (newest === undefined) throw new Error('the feature probe found no machine type');
  return {
    type: newest,
    arch: image.arch,
    firmware: chooseFirmware(image.arch, image.boot),
    accelerator: host.accelerator.accelerator,
    acceleratorReason: host.accelerator.reason,
  };
}

function newLab(ports: EnginePorts, { plan }: PreparedPlan): LabRecord {
  return {
    id: ports.identifiers.uuid(),
    createdAt: ports.clock.now(),
    envelope: plan.envelope,
    runtime: plan.runtime,
    control: plan.control,
    controlKey: null,
    applied: {},
  };
}
