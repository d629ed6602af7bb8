// Reports past and interrupted operations, with the commands that repeat or finish them.
import { type Instant, unreachable } from '../base/primitives.ts';
import { commandLine, type CommandRequest, takesManifest } from '../commands/lines.ts';
import { historyTraits } from '../commands/traits.ts';
import type { NextCommand } from '../errors/classes.ts';
import { type MutatingCommand, noNode } from '../plan/actions.ts';
import { compareEnvelope } from '../plan/diff.ts';
import { stepKinds } from '../plan/step-kinds.ts';
import { blockingSteps, type ClassifiedStep } from '../recovery/verdicts.ts';
import type { ArchivedOperation, LabState, NodeRecord, Operation, StepRecord } from '../state/model.ts';
import { readStoredOptions } from '../state/stored-arguments.ts';
import { type Warning, warning } from '../warnings/catalog.ts';
import type { OperationHistory, PastOperation, PastStep, RecoveredOperation, RecoveredStep } from './reports.ts';
import { findRecreateRemainder, finishRecreateCommands, finishWithUp } from './unfinished-recreate.ts';

/** Reports an interrupted operation. The state must already include the verdicts. */
export function recoveredOperation(
  operation: Operation,
  classified: readonly ClassifiedStep[],
  now: Pick<RecoveredOperation, 'status'> & Pick<RecoveryContext, 'state'>,
): RecoveredOperation {
  const { id, command } = operation;
  const { status, state } = now;
  const next = classified.every(isDecided) ? finishOperation(operation, classified, state) : null;
  return {
    id,
    command,
    status,
    steps: classified.map((each) => recoveredStep({ operation, state, classified: each })),
    ...(next !== null && { next }),
  };
}

function isDecided({ verdict, evidence }: ClassifiedStep): boolean {
  return verdict !== 'resolved' && verdict !== 'manual' && (verdict !== 'retry' || evidence.seen.kind !== 'unknown');
}

/** Returns null where the suggestions of the steps apply. */
function finishOperation(
  operation: Operation,
  classified: readonly ClassifiedStep[],
  state: LabState,
): readonly NextCommand[] | null {
  const { command, planHash } = operation;
  if (command === 'recreate') return finishRecreate(operation, classified, state);
  // A save to the cache is recorded as an `up` without a plan. It pauses all guests, even between its steps.
  return command === 'up' && planHash === null ? [['up']] : null;
}

/** Also covers the nodes that had no step in progress. */
function finishRecreate(
  operation: Operation,
  classified: readonly ClassifiedStep[],
  state: LabState,
): readonly NextCommand[] {
  const { scope, asked } = operation;
  const remainder = findRecreateRemainder(operation, state);
  // `--cache` is not recorded, but only the cache makes a replacement a copy.
  const usedCache = scope.some((name) => state.replacements[name]?.replacement?.record.origin !== undefined);
  const request = {
    ...readStoredOptions(asked?.options ?? []),
    ...(usedCache && { cache: true }),
    scope: asked?.whole === true ? null : scope,
  };
  const commands = finishRecreateCommands(remainder, request, { mayHaveSteps: operation.manifest !== null });
  // Unlike `recreate`, `up` cannot take over a pending stop.
  const blocking =
    remainder.toReplace.length > 0 ? [] : blockingSteps(classified, { by: 'up', interrupted: 'recreate' });
  return blocking.length === 0 ? commands : [['stop', ...blocking.map(({ step }) => step.action.node)], ...commands];
}

function recoveredStep(context: RecoveryContext): RecoveredStep {
  const { classified } = context;
  const { step, evidence, verdict, accepted } = classified;
  const { action } = step;
  return {
    id: step.id,
    node: action.node === noNode ? null : action.node,
    kind: action.kind,
    recorded: step.state,
    evidence,
    verdict,
    accepted,
    next: commandAfterVerdict(context),
    check: verdict === 'manual' ? manualCheck(classified) : null,
  };
}

function commandAfterVerdict(context: RecoveryContext): readonly string[] | null {
  const { verdict, evidence } = context.classified;
  const retry = retryCommand(context);
  switch (verdict) {
    case 'resolved':
      return ['status'];
    case 'manual':
    case 'stays':
    case 'complete':
      return null;
    case 'retry':
      return evidence.seen.kind === 'unknown' ? ['recover'] : retry;
    case 'adopt':
    case 'lost':
    case 'rollback_due':
      return retry;
    default:
      return unreachable(verdict);
  }
}

/** Operations record neither mount paths nor the other side of a copy, so such commands point to a listing. */
function retryCommand(context: RecoveryContext): readonly string[] {
  const { command } = context.operation;
  if (historyTraits[command].omits === 'disk') return ['disk', 'list'];
  if (historyTraits[command].omits === 'other side') return ['status'];
  // `purge` takes no node arguments.
  return command === 'purge' || context.classified.step.action.node === noNode ? [command] : resumeCommand(context);
}

function manualCheck({ step, evidence }: ClassifiedStep): string {
  const { node, uuid } = step.action;
  if (evidence.about === 'file') {
    const detail = 'detail' in evidence.seen ? evidence.seen.detail : 'it is not as this step leaves it';
    return `the file that ${step.action.kind} of ${node} makes: ${detail}; move it away if it is not wanted`;
  }
  return `whether a QEMU with -uuid ${uuid} is running here or on the host or container where it started. Stop it, then run recover --accept in this lab`;
}

interface RecoveryContext {
  readonly operation: Operation;
  /** The state with the verdicts applied. */
  readonly state: LabState;
  readonly classified: ClassifiedStep;
}

/**
 * Suggests how to finish an interrupted start or stop. A recreate that was stopping the old VM has deleted nothing, so
 * `stop` lets the user still resume or roll back.
 */
export function finishPowerChangeCommand(operation: Operation, steps: readonly StepRecord[]): readonly string[] {
  const nodes = [...new Set(steps.map(({ action }) => action.node))];
  if (historyTraits[operation.command].omits !== null) return ['stop', ...nodes];
  const onlyStops = steps.every(({ action }) => stepKinds[action.kind].recovery === 'stops_vm');
  return operation.command === 'recreate' && onlyStops ? ['stop', ...nodes] : originalCommand(operation, nodes);
}

/** Suggests the least disruptive command that finishes the work, without repeating a stop or replacement. */
function resumeCommand({ operation, state, classified }: RecoveryContext): readonly string[] {
  const { command } = operation;
  const { node, kind } = classified.step.action;
  const original = originalCommand(operation, [node]);
  const options = originalOptions(operation);
  // Few commands other than the original may take over a pending start or stop.
  const rule = stepKinds[kind].recovery;
  if (classified.verdict === 'retry' && (rule === 'starts_vm' || rule === 'stops_vm'))
    return finishPowerChangeCommand(operation, [classified.step]);
  switch (command) {
    case 'recreate': {
      const [verb, ...scope] = finishRecreateCommand(state, node);
      return verb === 'up' ? finishWithUp({ ...options, scope }) : commandLine(command, { ...options, scope });
    }
    case 'reload':
      // `up` cannot apply shares that are still pending.
      if (options.shares === true) return original;
      return wasStopped(operation, node) ? finishWithUp({ ...options, scope: [node] }) : original;
    case 'restart':
      return wasStopped(operation, node) ? ['start', node] : original;
    default:
      return original;
  }
}

function wasStopped({ steps }: Operation, node: string): boolean {
  return steps.some(({ action, state }) => action.kind === 'stop_vm' && action.node === node && state === 'complete');
}

export function operationHistory(archived: ArchivedOperation): OperationHistory {
  const { operation, inputs } = archived;
  return {
    ...pastOperation(operation),
    manifest: operation.manifest,
    planHash: operation.planHash,
    inputs,
    steps: operation.steps.map(pastStep),
    failedCommand: operation.steps.flatMap((step) => step.error?.command ?? [])[0] ?? null,
    again: repeatCommand(archived),
  };
}

function pastStep({ id, action, state, startedAt, endedAt, error }: StepRecord): PastStep {
  return {
    id,
    node: action.node === noNode ? null : action.node,
    kind: action.kind,
    disk: 'disk' in action ? action.disk : null,
    state,
    startedAt,
    endedAt,
    durationMs: durationMs(startedAt, endedAt),
    error: error === null ? null : { reason: error.reason, message: error.message },
  };
}

/** Names the nodes explicitly, so that nodes added later are not affected. */
function repeatCommand({ operation, inputs }: ArchivedOperation): readonly string[] | null {
  const { command, scope } = operation;
  if (historyTraits[command].omits !== null) return null;
  if (command === 'purge') return scope.length === 0 ? null : [command];
  const manifestArgs = takesManifest(command.split(' ')) && inputs !== null ? ['-f', inputs] : [];
  if (operation.manifest?.image !== undefined) manifestArgs.push('--image', operation.manifest.image);
  // A scoped recreate is refused if lab-wide settings changed.
  const isWhole = command === 'recreate' && operation.asked?.whole === true;
  return [...originalCommand(operation, isWhole ? [] : scope), ...manifestArgs];
}

/** Warns about an unfinished recreate. */
export function recreateWarnings(state: Pick<LabState, 'nodes' | 'replacements'>, node: string): readonly Warning[] {
  const replacement = state.replacements[node];
  if (replacement === undefined) return [];
  if (replacement.replacement === null) return [warning('superseded_instance_left', { node })];
  const finishing = finishRecreateCommand(state, node);
  // Rollback is possible while the old instance is still current.
  const canRollBack = finishing[0] === 'recreate' && state.nodes[node]?.phase === 'committed';
  return [warning('recreate_incomplete', { node, finish: finishing, canRollBack })];
}

/** Summarizes an operation for the history list. */
export function pastOperation(operation: Operation): PastOperation {
  const { id, command, status, startedAt, endedAt, scope, steps, asked } = operation;
  const complete = steps.filter((step) => step.state === 'complete').length;
  return {
    id,
    command,
    ...(asked?.snapshot !== undefined && { snapshot: asked.snapshot }),
    status,
    startedAt,
    endedAt,
    durationMs: durationMs(startedAt, endedAt),
    nodes: scope,
    steps: { complete, all: steps.length },
  };
}

/** Clamped to zero, because the wall clock can move backwards. */
function durationMs(from: Instant | null, to: Instant | null): number | null {
  return from === null || to === null ? null : Math.max(0, Date.parse(to) - Date.parse(from));
}

/** Once the replacement is current, `up` can finish guest setup and cleanup. */
export function finishRecreateCommand(
  { nodes, replacements }: Pick<LabState, 'nodes' | 'replacements'>,
  node: string,
): NextCommand {
  const current = nodes[node];
  const replacement = replacements[node]?.replacement ?? null;
  if (current === undefined || current.phase === 'destroyed') return ['recreate', node];
  if (replacement === null) return ['up', node];
  const isOutdated = ({ labSettings }: NodeRecord): boolean =>
    compareEnvelope(labSettings, replacement.record.labSettings).length > 0;
  if (!isOutdated(current)) return ['recreate', node];
  // Lab-wide settings need one recreate of all nodes that lack them.
  const existing = Object.values(nodes).filter(({ phase }) => phase !== 'destroyed');
  return ['recreate', ...(existing.every(isOutdated) ? [] : existing.filter(isOutdated).map(({ name }) => name))];
}

/** Rebuilds the command line for these nodes. */
function originalCommand(operation: Operation, nodes: readonly string[]): readonly string[] {
  const options = originalOptions(operation);
  const { command, asked, scope } = operation;
  if (asked?.snapshot === undefined) return commandLine(command, { ...options, scope: nodes });
  // A snapshot command cannot be repeated for only some of its nodes.
  return commandLine(command, { ...options, name: asked.snapshot, scope: asked.whole ? null : scope });
}

/** If no options were stored, `--force` is inferred from the steps. */
function originalOptions({ asked, steps }: Operation): CommandRequest {
  if (asked !== undefined) return readStoredOptions(asked.options);
  return { force: steps.some(({ action }) => action.kind === 'stop_vm' && action.force) };
}

type LockOwnerIdentity = NonNullable<LabState['fence']['owner']>['identity'];

/** Describes the running or interrupted operation, if any. */
export function operationNote(
  state: Pick<LabState, 'operation' | 'fence'> | null,
  processes: { checkLiveness(owner: LockOwnerIdentity): 'alive' | 'gone' | 'unverifiable' },
): string | null {
  const operation = state?.operation ?? null;
  if (operation === null) return null;
  const steps = operation.steps.filter((step) => step.state === 'running').map((step) => step.id);
  const at = steps.length === 0 ? '' : `, at ${steps.join(', ')}`;
  const owner = state?.fence.owner ?? null;
  const isRunning = owner !== null && processes.checkLiveness(owner.identity) === 'alive';
  return `${operation.command} (operation ${operation.id}) ${isRunning ? 'is running' : 'has not finished'}${at}`;
}

/** Warns about an unfinished destroy. */
export function destructionWarnings({ name, phase }: Pick<NodeRecord, 'name' | 'phase'>): readonly Warning[] {
  return phase === 'destroying' ? [warning('destroy_incomplete', { node: name })] : [];
}

export type DiskCommandName = Extract<MutatingCommand, `disk ${string}`>;
