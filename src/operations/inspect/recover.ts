// `recover`: records the outcome of an interrupted operation.
// With `--accept`, also records unverifiable VMs as stopped.
import { confirmedCommandLine } from '../../core/commands/lines.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { type MutatingCommand, noNode } from '../../core/plan/actions.ts';
import { selectNodes, sortedNodeRecords } from '../../core/plan/desired.ts';
import type { CurrentPlan } from '../../core/plan/hash.ts';
import { type Evidence, type StepEvidence, unknownVmFailure } from '../../core/recovery/evidence.ts';
import { blockingSteps, findInterruptedOperation, recoverOperation } from '../../core/recovery/verdicts.ts';
import { recoveredOperation } from '../../core/report/history.ts';
import type { AcceptedVm, RecoverReport } from '../../core/report/reports.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { acceptVmExit } from '../../core/state/operations.ts';
import { allInstances } from '../../core/state/queries.ts';
import { requireRegistered } from '../../engine/inspect/orphans.ts';
import { observeNodes } from '../../engine/inspect/vms.ts';
import {
  evaluateSteps,
  gatherEvidence,
  resolveInterrupted,
  withoutLogTruncation,
} from '../../engine/recovery/resolve.ts';
import { fingerprintChange, requireConfirmation, requireUnchanged } from '../../engine/runtime/confirmation.ts';
import { vmTarget } from '../../engine/runtime/context.ts';
import { type LockRequest, withLock } from '../../engine/runtime/lock.ts';
import { verifyState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { LabRequest } from '../specs.ts';

/** With `accept`, the user asserts that the unverifiable VMs and files of the selected nodes are gone. */
type RecoverRequest = LabRequest<'recover'>;

/**
 * Changes only the state. Remaining work is left to the next command, which must be authorized for it. Takes no lock
 * if there is nothing to record.
 */
export async function recover(ports: EnginePorts, request: RecoverRequest): Promise<Result<RecoverReport>> {
  const { dryRun, accept } = request;
  const state = await verifyState(ports, await ports.store.read());
  if (!state.ok) return state;
  const labState = state.value;
  if ((labState?.lab ?? null) === null) {
    const registered = await requireRegistered(ports, labState, 'all');
    if (!registered.ok) return markNothingChanged(registered);
  }
  const validNames = checkNodeNames(labState, accept ? request.scope : null);
  if (!validNames.ok) return validNames;
  const owner = labState?.fence.owner ?? null;
  if (labState === null) return ok({ dryRun, operations: [] });
  if (owner === null && labState.operation === null) {
    if (!accept) return ok({ dryRun, operations: [] });
    const accepted = await acceptStoppedVms(ports, labState, request);
    return accepted.ok ? ok({ dryRun, operations: [], accepted: accepted.value }) : accepted;
  }
  if (dryRun) return ok({ dryRun, operations: await previewRecovery(ports, labState, request) });
  const lock: LockRequest = {
    command: 'recover',
    signal: request.signal,
    whenFull: 'delete_old_versions',
    ...(accept && { unverifiableOwner: 'take' as const }),
  };
  return withLock<RecoverReport>(withoutLogTruncation(ports), lock, async (session) => {
    const resolved = await resolveInterrupted(ports, session, { by: 'recover', accepts: acceptFilter(request) });
    if (!resolved.ok) return resolved;
    if (resolved.value === null) return ok({ dryRun, operations: [] });
    const { operation, judged, isClosed } = resolved.value;
    const status = isClosed ? 'closed' : 'open';
    return ok({ dryRun, operations: [recoveredOperation(operation, judged, { status, state: session.state })] });
  });
}

/** Rejects names that match neither an existing node nor an open step, because the user meant something else. */
function checkNodeNames(state: LabState | null, names: readonly string[] | null): Result<unknown> {
  const existing = sortedNodeRecords(state).filter(({ phase }) => phase !== 'destroyed');
  const inOpenSteps = findInterruptedOperation(state)?.open.map(({ action }) => action.node) ?? [];
  const others = inOpenSteps.filter((name) => name !== noNode && !existing.some((node) => node.name === name));
  return selectNodes(names, { nodes: [...existing, ...others.map((name) => ({ name, address: '' }))], skipped: [] });
}

function acceptFilter({ accept, scope }: RecoverRequest): (node: string) => boolean {
  return (node) => accept && (scope?.includes(node) ?? true);
}

const ownerAlive: StepEvidence = { about: 'owner', seen: { kind: 'alive' } };

/** Computes the verdicts without recording them. If the lock owner is alive, its steps are still in progress. */
async function previewRecovery(
  ports: EnginePorts,
  state: LabState,
  request: RecoverRequest,
): Promise<RecoverReport['operations']> {
  const interrupted = findInterruptedOperation(state);
  if (interrupted === null) return [];
  const { owner } = state.fence;
  const isOwnerAlive = owner !== null && ports.processes.checkLiveness(owner.identity) === 'alive';
  const evidence = isOwnerAlive
    ? new Map(interrupted.open.map((step) => [step.id, ownerAlive] as const))
    : await gatherEvidence(ports, state, interrupted);
  const judged = evaluateSteps(ports, state, { interrupted, evidence, accepts: acceptFilter(request) });
  const command: MutatingCommand = interrupted.operation.command;
  const staysOpen = isOwnerAlive || blockingSteps(judged, { by: 'recover', interrupted: command }).length > 0;
  const after = recoverOperation(state, { judged, at: ports.clock.now(), by: 'recover', archived: null }).state;
  return [recoveredOperation(interrupted.operation, judged, { status: staysOpen ? 'open' : 'closed', state: after })];
}

/** A VM that shows no sign of running, but whose exit cannot be proven from here. */
interface UnverifiableVm {
  readonly record: NodeRecord;
  readonly evidence: Extract<Evidence, { readonly kind: 'unknown' }>;
}

/** Prompts, then records unverifiable VMs as stopped. No operation may be open. */
async function acceptStoppedVms(
  ports: EnginePorts,
  state: LabState,
  request: RecoverRequest,
): Promise<Result<readonly AcceptedVm[]>> {
  const found = await findUnverifiableVms(ports, state, request.scope);
  if (!found.ok) return markNothingChanged(found);
  if (request.dryRun || found.value.length === 0) return ok(found.value.map(acceptedVm));
  const confirmed = await confirm(ports, found.value, request);
  if (!confirmed.ok) return confirmed;
  const confirmedHash = request.yes ? null : fingerprint(ports, found.value).hash;
  const lock = { command: 'recover --accept', signal: request.signal, whenFull: 'delete_old_versions' } as const;
  return withLock(withoutLogTruncation(ports), lock, async (session) => {
    const current = await findUnverifiableVms(ports, session.state, request.scope);
    if (!current.ok) return markNothingChanged(current);
    const unchanged = requireUnchanged(confirmedHash, fingerprint(ports, current.value));
    if (!unchanged.ok) return unchanged;
    const at = ports.clock.now();
    const committed = await session.commit((latest) =>
      current.value.reduce(
        (state, { record, evidence }) => acceptVmExit(state, { record, detail: evidence.detail, at }),
        latest,
      ),
    );
    return committed.ok ? ok(current.value.map(acceptedVm)) : committed;
  });
}

/** Fails if there is any sign that an unverifiable VM is still running. */
async function findUnverifiableVms(
  ports: EnginePorts,
  state: LabState,
  nodes: RecoverRequest['scope'],
): Promise<Result<readonly UnverifiableVm[]>> {
  const records = allInstances(state)
    .filter(({ name, phase }) => phase !== 'destroyed' && (nodes?.includes(name) ?? true))
    .filter((record) => vmTarget(ports.layout, record).process !== null);
  const observations = await observeNodes(ports, records, { retry: true });
  const failures: Failure[] = [];
  const unverifiable: UnverifiableVm[] = [];
  for (const record of records) {
    const evidence = observations.get(record.uuid);
    if (evidence?.kind === 'unknown' && evidence.trace === 'none') unverifiable.push({ record, evidence });
    else if (evidence?.kind === 'unknown') failures.push(unknownVmFailure(record.name, evidence));
    // A running VM is an error only if the user named it.
    else if (evidence?.kind === 'running' && nodes !== null) failures.push(failure('vm_runs', { node: record.name }));
  }
  return failures.length > 0 ? fail(...failures) : ok(unverifiable);
}

function acceptedVm({ record, evidence }: UnverifiableVm): AcceptedVm {
  return { node: record.name, uuid: record.uuid, evidence };
}

function fingerprint(ports: EnginePorts, unverifiable: readonly UnverifiableVm[]): CurrentPlan {
  const vms = unverifiable.map(({ record: { name, uuid, process } }) => ({ node: name, details: { uuid, process } }));
  return fingerprintChange(ports, vms, ['recover', '--accept', '--dry-run']);
}

function confirm(
  ports: EnginePorts,
  unverifiable: readonly UnverifiableVm[],
  { yes, scope }: RecoverRequest,
): Promise<Result<void>> {
  if (yes) return Promise.resolve(ok(undefined));
  return requireConfirmation(ports, {
    command: 'recover --accept',
    lines: [
      ...unverifiable.map(describeVm),
      '  on this host, no monitor responds, no process has its UUID, and its root disk is not in use',
      '  once recorded as stopped, it can be started again. If it still runs elsewhere, two VMs would share its disks',
    ],
    expected: 'accept',
    nonInteractiveCommand: confirmedCommandLine('recover', { accept: true, scope }),
  });
}

function describeVm({ record: { name, uuid, process }, evidence }: UnverifiableVm): string {
  return `node ${name}: its VM (UUID ${uuid}) ran as pid ${String(process?.pid)}; ${evidence.detail}`;
}
