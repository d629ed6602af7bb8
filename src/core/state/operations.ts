// State transitions for opening and closing an operation (one run of a mutating command) and for the state lock.
import type { Instant, NodeName, Uuid } from '../base/primitives.ts';
import type { Action, Authorized } from '../plan/actions.ts';
import {
  type Fence,
  type FenceOwner,
  type LabRecord,
  type LabState,
  type NodeRecord,
  type Operation,
  type OperationStatus,
  recordEvent,
  type Recreation,
  type ReplacementInstance,
  type StepRecord,
} from './model.ts';
import { markStopped, supersedeInstance, updateInstance } from './nodes.ts';
import type { OperationStep } from './permits.ts';
import type { ProcessIdentity } from './process-identity.ts';
import { findInstance } from './queries.ts';

interface NewOperation extends Omit<Operation, 'status' | 'endedAt' | 'steps'> {
  readonly steps: readonly OperationStep<Authorized<Action>>[];
}

/** Creates an open operation in which every step is pending. */
export function newOperation({ steps, ...operation }: NewOperation): Operation {
  return { ...operation, status: 'open', endedAt: null, steps: steps.map(pendingStep) };
}

/** Appends steps to the open operation, for work that is discovered while it runs. */
export function addSteps(state: LabState, steps: readonly OperationStep<Authorized<Action>>[]): LabState {
  if (state.operation === null) throw new Error('no operation is open');
  const { operation } = state;
  return { ...state, operation: { ...operation, steps: [...operation.steps, ...steps.map(pendingStep)] } };
}

function pendingStep(step: OperationStep<Authorized<Action>>): StepRecord {
  return { id: step.id, action: step.action, state: 'pending', startedAt: null, endedAt: null, error: null };
}

/**
 * Gives each action an id that is unique in the operation: `<node>[-<uuid8>][/<part>]/<kind>[/<disk>]`. The UUID prefix
 * appears if the actions affect several instances of the node. `part` labels rollback and reformat steps.
 */
export function createSteps(
  actions: readonly Authorized<Action>[],
  { part }: { readonly part: 'undo' | 'reset' | null } = { part: null },
): readonly OperationStep<Authorized<Action>>[] {
  const instances = new Map<NodeName, Set<Uuid>>();
  for (const { node, uuid } of actions) instances.set(node, (instances.get(node) ?? new Set<Uuid>()).add(uuid));
  return actions.map((action) => {
    const hasSeveral = (instances.get(action.node)?.size ?? 0) > 1;
    const instance = hasSeveral ? `${action.node}-${action.uuid.slice(0, 8)}` : action.node;
    const disk = 'disk' in action ? [action.disk] : [];
    return { id: [instance, ...(part === null ? [] : [part]), action.kind, ...disk].join('/'), action };
  });
}

export interface Additions {
  /** Used only if the state has no lab yet. */
  readonly lab: LabRecord | null;
  /** New nodes. Each overwrites the entry of a destroyed node with the same name. */
  readonly created: readonly NodeRecord[];
  /** Replacements for existing nodes. An unfinished earlier replacement is abandoned. */
  readonly replacements?: readonly ReplacementInstance[];
}

/**
 * Records an operation together with its new instances and the disks that they reattach, so that one commit precedes
 * the first mutation. No other operation may be open.
 */
export function openOperation(state: LabState, start: Additions & { readonly operation: Operation }): LabState {
  const replacementInstances = start.replacements ?? [];
  const instances = [...start.created, ...replacementInstances.map(({ record }) => record)];
  const attachedDisks = new Set(instances.flatMap((node) => node.disks.map((resource) => resource.diskUuid)));
  const nodes = { ...state.nodes };
  for (const record of start.created) nodes[record.name] = record;
  const replacements = { ...state.replacements };
  for (const instance of replacementInstances) replacements[instance.record.name] = addReplacement(state, instance);
  return {
    ...state,
    lab: state.lab ?? start.lab,
    nodes,
    replacements,
    retained: state.retained.filter((disk) => !attachedDisks.has(disk.diskUuid)),
    operation: start.operation,
  };
}

function addReplacement(state: LabState, replacement: ReplacementInstance): Recreation {
  const name = replacement.record.name;
  const current = state.nodes[name];
  const before = state.replacements[name] ?? { replacement: null, superseded: [] };
  const abandoned =
    before.replacement === null || current === undefined
      ? []
      : [supersedeInstance(before.replacement.record, [current, replacement.record])];
  return { replacement, superseded: [...before.superseded, ...abandoned] };
}

/** Derives the final status from the steps. It is `partial` if some nodes, but not all, completed their steps. */
export function operationResult(operation: Operation, run: { readonly cancelled: boolean }): OperationStatus {
  const unfinished = new Set(
    operation.steps.filter((step) => step.state !== 'complete').map((step) => step.action.node),
  );
  if (unfinished.size === 0) return 'complete';
  if (run.cancelled) return 'cancelled';
  return operation.scope.some((node) => !unfinished.has(node)) ? 'partial' : 'error';
}

/** Replaces the open operation with an event for its result. The caller archives the operation. */
export function closeOperation(
  state: LabState,
  { status, at }: { readonly status: OperationStatus; readonly at: Instant },
): LabState {
  const { operation } = state;
  if (operation === null) return state;
  const wasInterrupted = status === 'lost' || status === 'superseded';
  const closed = { ...state, operation: null };
  return recordEvent(closed, {
    key: closeEventKey(operation.id, status),
    at,
    kind: `operation.${status}`,
    node: null,
    operationId: operation.id,
    text: `${operation.command} ${wasInterrupted ? 'was interrupted and has been recovered' : `ended: ${status}`}`,
  });
}

/** True if the operation completed and its event is still in the state. */
export function hasSucceeded({ events }: Pick<LabState, 'events'>, operationId: Uuid | null): boolean {
  return operationId !== null && events.some(({ key }) => key === closeEventKey(operationId, 'complete'));
}

function closeEventKey(operationId: Uuid, status: OperationStatus): string {
  return `${operationId}/operation.${status}`;
}

type LockStatus =
  | { readonly kind: 'free' }
  | { readonly kind: 'held'; readonly owner: FenceOwner }
  | { readonly kind: 'unverifiable'; readonly owner: FenceOwner };

/** The lock is free only if it has no owner or its owner is proven gone. It never expires. */
export function classifyFence(
  fence: Fence,
  checkProcess: (owner: ProcessIdentity) => 'alive' | 'gone' | 'unverifiable',
): LockStatus {
  if (fence.owner === null) return { kind: 'free' };
  const verdict = checkProcess(fence.owner.identity);
  if (verdict === 'gone') return { kind: 'free' };
  return { kind: verdict === 'alive' ? 'held' : 'unverifiable', owner: fence.owner };
}

/** Sets a new owner and increases the epoch, which invalidates later commits by any previous owner. */
export function acquireFence(state: LabState, owner: FenceOwner): LabState {
  return { ...state, fence: { epoch: state.fence.epoch + 1, owner } };
}

export function releaseFence(state: LabState): LabState {
  return { ...state, fence: { ...state.fence, owner: null } };
}

export function holdsFence(state: LabState, token: string): boolean {
  return state.fence.owner?.token === token;
}

interface AcceptedExit {
  /** The instance at the time of the confirmation prompt. */
  readonly record: NodeRecord;
  /** A description of the evidence. */
  readonly detail: string;
  readonly at: Instant;
}

/** Records a VM as stopped on the user's confirmation, unless it has been restarted since the prompt. */
export function acceptVmExit(state: LabState, { record, detail, at }: AcceptedExit): LabState {
  const instance = { node: record.name, uuid: record.uuid };
  const { pid, startTime } = record.process ?? {};
  const current = findInstance(state, instance)?.process ?? null;
  if (current === null || current.pid !== pid || current.startTime !== startTime) return state;
  return recordEvent(updateInstance(instance, markStopped)(state), {
    key: `vm.accepted/${record.uuid}/${pid}/${String(startTime)}`,
    at,
    kind: 'vm.accepted',
    node: record.name,
    operationId: null,
    text: `its VM (pid ${pid}) was recorded as stopped on the user's confirmation: ${detail}`,
  });
}

/** Links new or rebuilt state to the last archived operation, so that it is not mistaken for an outdated copy. */
export function acknowledgeHistory(state: LabState, last: Operation | null, at: Instant): LabState {
  if (last === null) return state;
  return recordEvent(state, {
    key: `${last.id}/record.begun`,
    at,
    kind: 'record.begun',
    node: null,
    operationId: last.id,
    text: `the state was initialized after ${last.command} (archived operation ${last.id})`,
  });
}
