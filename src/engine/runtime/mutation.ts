// The sequence shared by all commands that change a lab.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { failureTexts } from '../../core/errors/reasons.ts';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import type { MutatingCommand } from '../../core/plan/actions.ts';
import type { CurrentPlan } from '../../core/plan/hash.ts';
import { blockingSteps } from '../../core/recovery/verdicts.ts';
import { finishPowerChangeCommand } from '../../core/report/history.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import type { LabState } from '../../core/state/model.ts';
import type { Confirmation, Processes } from '../../ports/host.ts';
import type { StateStore } from '../../ports/state.ts';
import {
  type OrphanScanPorts,
  preferOrphanFailure,
  requireCurrentState,
  requireRegistered,
} from '../inspect/orphans.ts';
import { isUndecided, describeVerdict, resolveInterrupted, type ResolvePorts } from '../recovery/resolve.ts';
import { requireConfirmation, requireUnchanged } from './confirmation.ts';
import { type LockRequest, withLock } from './lock.ts';
import type { StateSession } from './state-session.ts';
import type { EnginePorts } from './ports.ts';

/** The command-specific stages of `runMutation`. `State` includes null if the command can create the lab. */
export interface Mutation<Reviewed, Prepared, State = LabState, Value = OperationReport> {
  readonly command: MutatingCommand;
  readonly lock: LockRequest;
  /** Authorizes the command. Read-only. `confirmedHash` is absent until the user has confirmed the change. */
  readonly review: (state: State | LabState, confirmedHash?: string) => Result<Reviewed> | Promise<Result<Reviewed>>;
  /** Checks the VMs and the host. Does not change the lab. */
  readonly prepare: (reviewed: Reviewed, lock: { readonly isHeld: boolean }) => Promise<Result<Prepared>>;
  /** Returns the result if no operation is needed, otherwise null. */
  readonly finishIfNoop?: (prepared: Prepared, state: LabState) => Promise<Value | null>;
  /** Null if the command never prompts or was given `--yes`. */
  readonly prompt: Prompt<Reviewed> | null;
  /** Slow work that should not block other commands. After `outdated`, `prepare` runs again under the lock. */
  readonly beforeLock?: (prepared: Prepared) => Promise<Result<'current' | 'outdated'>>;
  readonly execute: (prepared: Prepared, session: StateSession) => Promise<Result<Value>>;
}

interface Prompt<Reviewed> {
  /** Null if the change is empty. It must then still be empty under the lock. */
  readonly question: (reviewed: Reviewed) => Promise<Confirmation | null>;
  /** Identifies the change that the question shows. */
  readonly fingerprint: (reviewed: Reviewed) => CurrentPlan;
}

/**
 * Runs a command that changes the lab: review, prepare, confirm, lock, recover, recheck, execute.
 * A command that is refused or declined before it takes the lock writes no state.
 * To run several mutations under one lock, use `holdLock`.
 */
export async function runMutation<Reviewed, Prepared, State extends LabState | null, Value = OperationReport>(
  ports: EnginePorts,
  state: State,
  mutation: Mutation<Reviewed, Prepared, State, Value>,
): Promise<Result<Value>> {
  const { prompt } = mutation;
  // A refusal caused by a concurrent command is retried under the lock, unless that would skip the prompt.
  const reviewed = await mutation.review(state);
  if (!reviewed.ok) {
    const refused = await preferOrphanFailure(ports, state, reviewed);
    const shouldRetry = prompt === null && (await shouldRetryUnderLock(ports, state, refused));
    return shouldRetry ? recheckUnderLock(ports, mutation) : markNothingChanged(refused);
  }

  const checked = await checkWithoutLock(mutation, state, reviewed.value);
  if (checked.kind === 'refused') {
    const shouldRetry = prompt === null && (await hasStateChanged(ports, state));
    return shouldRetry ? recheckUnderLock(ports, mutation) : markNothingChanged(checked.failed);
  }
  if (checked.kind === 'noop') return ok(checked.value);

  const question = await prompt?.question(reviewed.value);
  const confirmed = question ? await requireConfirmation(ports, question) : ok(undefined);
  if (!confirmed.ok) return confirmed;

  const validity = checked.kind === 'passed' ? await mutation.beforeLock?.(checked.prepared) : undefined;
  if (validity?.ok === false) return markNothingChanged(validity);

  // A prompt can stay open for hours, so the checks made before it are never reused.
  if (prompt !== null) return recheckUnderLock(ports, mutation, prompt.fingerprint(reviewed.value).hash);
  if (checked.kind === 'busy' || validity?.value === 'outdated') return recheckUnderLock(ports, mutation);
  return executeUnderLock(ports, mutation, state, checked.prepared);
}

/** `busy` means that nothing was checked, because another command is running or was interrupted. */
type UnlockedCheck<Prepared, Value> =
  | { readonly kind: 'busy' }
  | { readonly kind: 'refused'; readonly failed: Failed }
  | { readonly kind: 'noop'; readonly value: Value }
  | { readonly kind: 'passed'; readonly prepared: Prepared };

async function checkWithoutLock<Reviewed, Prepared, State extends LabState | null, Value>(
  mutation: Mutation<Reviewed, Prepared, State, Value>,
  state: State,
  reviewed: Reviewed,
): Promise<UnlockedCheck<Prepared, Value>> {
  if (!isIdle(state)) return { kind: 'busy' };
  const prepared = await mutation.prepare(reviewed, { isHeld: false });
  if (!prepared.ok) return { kind: 'refused', failed: prepared };
  if (state !== null) {
    const value = (await mutation.finishIfNoop?.(prepared.value, state)) ?? null;
    if (value !== null) return { kind: 'noop', value };
  }
  return { kind: 'passed', prepared: prepared.value };
}

/** Executes a change that was prepared from `state`. Checks it again only if another commit came before the lock. */
function executeUnderLock<Reviewed, Prepared, State extends LabState | null, Value>(
  ports: EnginePorts,
  mutation: Mutation<Reviewed, Prepared, State, Value>,
  state: State,
  prepared: Prepared,
): Promise<Result<Value>> {
  return withRecoveredLab(ports, mutation, (session) =>
    onlyLockChanged(state, session.state) ? mutation.execute(prepared, session) : recheckAndExecute(mutation, session),
  );
}

/** Reviews and prepares the change under the lock, then executes it. Refuses one that differs from a confirmed change. */
function recheckUnderLock<Reviewed, Prepared, State extends LabState | null, Value>(
  ports: EnginePorts,
  mutation: Mutation<Reviewed, Prepared, State, Value>,
  confirmedHash?: string,
): Promise<Result<Value>> {
  return withRecoveredLab(ports, mutation, (session) => recheckAndExecute(mutation, session, confirmedHash));
}

/** Calls `run` under the lock, once no interrupted operation is open. */
function withRecoveredLab<Value>(
  ports: EnginePorts,
  { command, lock }: { readonly command: MutatingCommand; readonly lock: LockRequest },
  run: (session: StateSession) => Promise<Result<Value>>,
): Promise<Result<Value>> {
  return withLock(ports, lock, async (session) => {
    const recovered = await recoverInterrupted(ports, session, command);
    return recovered.ok ? run(session) : markNothingChanged(recovered);
  });
}

/** The result of `--dry-run`. */
export interface Preview {
  /** The lines of the confirmation prompt, if the command has one. Empty if the change is empty. */
  readonly lines: readonly string[];
}

/** Runs the stages of `runMutation` that precede the prompt. Takes no lock and writes no state. */
export async function previewMutation<Reviewed, Prepared, State extends LabState | null, Value>(
  ports: EnginePorts,
  state: State,
  mutation: Mutation<Reviewed, Prepared, State, Value>,
): Promise<Result<Preview>> {
  const { command, prompt } = mutation;
  if (prompt === null) throw new Error(`${command} has no prompt to preview`);
  const reviewed = await mutation.review(state);
  if (!reviewed.ok) return markNothingChanged(await preferOrphanFailure(ports, state, reviewed));
  if (isIdle(state)) {
    const prepared = await mutation.prepare(reviewed.value, { isHeld: false });
    if (!prepared.ok) return markNothingChanged(prepared);
  }
  noteIfBusy(ports, state, command);
  return ok({ lines: (await prompt.question(reviewed.value))?.lines ?? [] });
}

/** A dry run neither waits for another command nor recovers one. */
export function noteIfBusy({ events }: EnginePorts, state: LabState | null, command: MutatingCommand): void {
  if (isIdle(state)) return;
  const text = `note: another command is running or was interrupted, so ${command} may give a different result`;
  events.emit({ kind: 'note', text });
}

/** Previews a command that cannot create the lab. */
export async function previewInLab<Reviewed, Prepared>(
  ports: EnginePorts,
  mutation: Mutation<Reviewed, Prepared>,
): Promise<Result<Preview>> {
  const state = await requireState(ports, mutation.command);
  return state.ok ? previewMutation(ports, state.value, mutation) : state;
}

async function recheckAndExecute<Reviewed, Prepared, State extends LabState | null, Value>(
  mutation: Mutation<Reviewed, Prepared, State, Value>,
  session: StateSession,
  confirmedHash?: string,
): Promise<Result<Value>> {
  const reviewed = await mutation.review(session.state, confirmedHash);
  if (!reviewed.ok) return markNothingChanged(reviewed);
  if (mutation.prompt !== null && confirmedHash !== undefined) {
    const unchanged = requireUnchanged(confirmedHash, mutation.prompt.fingerprint(reviewed.value));
    if (!unchanged.ok) return unchanged;
  }
  const prepared = await mutation.prepare(reviewed.value, { isHeld: true });
  if (!prepared.ok) return markNothingChanged(prepared);
  const value = (await mutation.finishIfNoop?.(prepared.value, session.state)) ?? null;
  return value === null ? mutation.execute(prepared.value, session) : ok(value);
}

/** Taking the lock is exactly one commit. Versions start again after a purge, so the lab ID is compared too. */
function onlyLockChanged(before: LabState | null, locked: LabState): boolean {
  return locked.version === (before?.version ?? 0) + 1 && locked.lab?.id === before?.lab?.id;
}

/** False while another command is running or was interrupted: a probe would then see unfinished work. */
export function isIdle(state: LabState | null): boolean {
  return state === null || (state.fence.owner === null && state.operation === null);
}

/**
 * Recovers an operation that is still open although this command holds the lock. Each step gets a verdict from
 * evidence, in a single commit. If a step remains unresolved, the command is refused. Never changes a VM or a disk.
 */
export async function recoverInterrupted(
  ports: ResolvePorts & Pick<EnginePorts, 'events'>,
  session: StateSession,
  command: MutatingCommand | 'recover',
): Promise<Result<void>> {
  const resolved = await resolveInterrupted(ports, session, { by: command, accepts: () => false });
  if (!resolved.ok) return resolved;
  if (resolved.value === null) return ok(undefined);
  const { operation, judged, isClosed } = resolved.value;
  const { id: operationId, command: interrupted } = operation;
  if (isClosed) {
    const text = `${interrupted} (operation ${operationId}) was interrupted. The state now reflects the steps that it completed`;
    ports.events.emit({ kind: 'note', text });
    return ok(undefined);
  }
  const unresolved = blockingSteps(judged, { by: command, interrupted });
  const evidence = unresolved.map(describeVerdict);
  if (unresolved.some(isUndecided)) {
    const manual = unresolved.some(({ verdict }) => verdict === 'manual');
    return fail(failure('recovery_undecided', { operationId, command: interrupted, evidence, manual }));
  }
  const steps = unresolved.map(({ step }) => step);
  const next = [finishPowerChangeCommand(operation, steps)];
  return fail(failure('operation_interrupted', { operationId, command: interrupted, evidence, next }));
}

/**
 * Returns true if a conflict may be caused by another command that is still running, or that has committed since the
 * state was read. The caller should then wait for the lock and check again. Other failures do not depend on timing.
 */
export async function shouldRetryUnderLock(
  {
    processes,
    store,
  }: { readonly processes: Pick<Processes, 'checkLiveness'>; readonly store: Pick<StateStore, 'read'> },
  state: LabState | null,
  refused: Failed,
): Promise<boolean> {
  const owner = state?.fence.owner ?? null;
  if (owner === null || refused.failures.some(({ reason }) => failureTexts[reason].class !== 'conflict')) return false;
  if (processes.checkLiveness(owner.identity) === 'alive') return true;
  return hasStateChanged({ store }, state);
}

async function hasStateChanged(
  { store }: { readonly store: Pick<StateStore, 'read'> },
  state: LabState | null,
): Promise<boolean> {
  const latest = await store.read();
  return latest.ok && latest.value?.version !== state?.version;
}

/** Passes on a state read, unless the state is outdated or belongs to another lab. */
export async function verifyState(
  ports: OrphanScanPorts,
  read: Result<LabState | null>,
): Promise<Result<LabState | null>> {
  const verified = read.ok ? await requireCurrentState(ports, read.value) : read;
  return verified.ok ? read : markNothingChanged(verified);
}

/** Reads and verifies the state for a command that cannot create the lab. */
export async function requireState(ports: EnginePorts, command: string): Promise<Result<LabState>> {
  const state = await verifyState(ports, await ports.store.read());
  if (!state.ok) return state;
  return state.value === null ? failWithoutLab(ports, command) : ok(state.value);
}

/**
 * Returns the failure for a state that has no lab: `unregistered_nodes` if orphaned nodes exist, else `no_deployment`.
 */
export async function failWithoutLab(ports: OrphanScanPorts, command: string): Promise<Failed> {
  const registered = await requireRegistered(ports, null, 'all');
  return fail(...(registered.ok ? [failure('no_deployment', { command })] : registered.failures));
}
