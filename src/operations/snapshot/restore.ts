// `snapshot restore`: terminates the saved nodes, reverts their disks, and starts the nodes that were running.
import type { Uuid } from '../../core/base/primitives.ts';
import { commandLine, discardingCommandLine, withoutApproval } from '../../core/commands/lines.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { withSetupDue } from '../../core/guest/wake.ts';
import {
  type AuthorizedSnapshot,
  authorizeRestore,
  detachedDisks,
  restoreActions,
  type RestoreGrant,
  rewoundShares,
} from '../../core/plan/authorize-snapshot.ts';
import type { ManifestProtection } from '../../core/plan/authorize-state.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import type { Evidence } from '../../core/recovery/evidence.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { restoreLines } from '../../core/report/snapshots.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { updateNode, withShares } from '../../core/state/nodes.ts';
import { mapResources, withOutputs } from '../../core/state/resources.ts';
import { revertNode } from '../../core/state/snapshots.ts';
import { storedArguments } from '../../core/state/stored-arguments.ts';
import { withSuspension } from '../../core/state/suspension.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { assessHost, type HostAssessment } from '../../engine/assess/host.ts';
import type { HostNeed } from '../../engine/assess/workload.ts';
import { WorkGuard } from '../../engine/checkouts/guard.ts';
import { requireMounts } from '../../engine/inspect/mounts.ts';
import { requireVms } from '../../engine/inspect/vms.ts';
import { withSwitchRepair } from '../../engine/network/switch-repair.ts';
import { type Mutation, type Preview, previewInLab } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { StateSession, Transition } from '../../engine/runtime/state-session.ts';
import { asMemoryFailure } from '../../engine/shares/saved-memory.ts';
import { runSnapshotCommand } from '../../engine/snapshots/command.ts';
import { executeSnapshotWork } from '../../engine/snapshots/operation.ts';
import { checkSavedData } from '../../engine/snapshots/saved-data.ts';
import { storeBaseImages } from '../../engine/steps/base-images.ts';
import { flushGuest } from '../../engine/steps/saved-vm.ts';
import type { LabRequest } from '../specs.ts';
import { snapshotPrompt } from './snapshot.ts';

type RestoreSnapshotRequest = LabRequest<'snapshot restore'> & ManifestProtection;

const command = 'snapshot restore';

interface ReviewedRestore extends AuthorizedSnapshot<RestoreGrant> {
  readonly state: LabState;
}

interface PreparedRestore extends HostAssessment {
  readonly grants: readonly RestoreGrant[];
  readonly starting: readonly NodeRecord[];
  readonly vms: ReadonlyMap<Uuid, Evidence>;
}

/** Prompts, then returns the selected nodes to their saved state. Other nodes are not affected. */
export async function restoreSnapshot(
  ports: EnginePorts,
  request: RestoreSnapshotRequest,
): Promise<Result<OperationReport>> {
  const mutation = restoreMutation(ports, request);
  const report = await withSwitchRepair(ports, mutation.lock, () => runSnapshotCommand(ports, mutation));
  return requireMounts(ports, report, request.signal);
}

export function previewSnapshotRestore(ports: EnginePorts, request: RestoreSnapshotRequest): Promise<Result<Preview>> {
  return previewInLab(ports, restoreMutation(ports, request, { isPreview: true }));
}

function restoreMutation(
  ports: EnginePorts,
  request: RestoreSnapshotRequest,
  { isPreview = false } = {},
): Mutation<ReviewedRestore, PreparedRestore> {
  const { name, scope, signal } = request;
  const guard = new WorkGuard(ports, {
    ...request,
    command,
    isPreview,
    override: discardingCommandLine(command, request),
  });
  return {
    command,
    lock: { command, signal, whenFull: 'fail' },
    review: async (state) => {
      const authorized = authorizeRestore(state, name, scope, request);
      if (!authorized.ok) return fail(...authorized.failures.map((each) => withRestoreOfIntact(each, request)));
      const { grants, snapshot } = authorized.value;
      const guarded = await guard.check(
        grants.map(({ record }) => record),
        snapshot,
      );
      return guarded.ok ? ok({ ...authorized.value, state }) : guarded;
    },
    prepare: (reviewed) => prepare(ports, reviewed),
    prompt: snapshotPrompt(
      ports,
      command,
      { ...request, yes: request.yes && !isPreview },
      {
        describe: (reviewed) => restoreLines(reviewed.state, reviewed),
        notes: ({ grants }) => [...guard.lines, ...shareLines(grants)],
      },
    ),
    execute: (prepared, session) => execute(ports, session, request, prepared),
  };
}

function shareLines(grants: readonly RestoreGrant[]): readonly string[] {
  return grants.flatMap(({ record: { name, spec } }) =>
    spec.shares.filter(({ readonly }) => !readonly).map(({ host }) => `${name}: the share ${host} is not rewound`),
  );
}

function withRestoreOfIntact(refusal: Failure, request: RestoreSnapshotRequest): Failure {
  if (refusal.reason !== 'snapshot_unusable' || refusal.intact.length === 0) return refusal;
  return { ...refusal, restoreIntact: commandLine(command, { ...withoutApproval(request), scope: refusal.intact }) };
}

async function execute(
  ports: EnginePorts,
  session: StateSession,
  request: RestoreSnapshotRequest,
  { grants, starting, vms, findings, inputs }: PreparedRestore,
): Promise<Result<OperationReport>> {
  const stored = await storeBaseImages(ports, findings);
  if (!stored.ok) return markNothingChanged(stored);
  for (const text of request.yes ? shareLines(grants) : []) ports.events.emit({ kind: 'note', text });
  for (const { record } of grants.filter((grant) => rewoundShares(grant) !== null))
    ports.events.emit({
      kind: 'warning',
      node: record.name,
      warning: warning('shares_detached', { node: record.name }),
    });
  await Promise.all(grants.map((grant) => prepareDetachment(ports, grant, vms.get(grant.record.uuid), request.signal)));
  const { stop, revert, start, setUp } = restoreActions(grants, starting);
  const logins = !request.wait ? [] : setUp;
  // Guests that boot need no common instant. Each keeps its place in the parallel limit until it is ready.
  const waking = grants.some(({ saved }) => saved.memory !== null)
    ? [{ actions: start, together: true }, { actions: logins }]
    : [{ actions: [...start, ...logins] }];
  const phases = [{ actions: stop }, { actions: revert }, ...waking];
  const header = { command, asked: storedArguments(request), scope: grants.map(({ record }) => record.name) } as const;
  const booting = !request.wait ? grants.filter(({ saved }) => saved.wasRunning && saved.memory === null) : [];
  const onClose: Transition = (state) =>
    booting.reduce((next, { record }) => updateNode(record.name, withSetupDue)(next), state);
  return executeSnapshotWork(ports, session, { header, phases, inputs, onClose, reportedAction: 'restored' }, request);
}

/** A detached disk keeps its data, so it needs the guest's cached writes. A guest that cannot flush them only warns. */
async function prepareDetachment(
  ports: EnginePorts,
  grant: RestoreGrant,
  vm: Evidence | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { name: node } = grant.record;
  if (detachedDisks(grant).length === 0 || vm?.kind !== 'running') return;
  if (vmRefusals({ record: grant.record, evidence: vm }, 'script').length > 0)
    ports.events.emit({ kind: 'warning', node, warning: warning('sync_failed', { timedOut: false }) });
  else await flushGuest(ports, grant.record, signal);
}

/** Checks the saved data and the requirements for starting, before any VM is terminated. */
async function prepare(ports: EnginePorts, { state, grants }: ReviewedRestore): Promise<Result<PreparedRestore>> {
  const nodes = grants.map((grant) => ({ grant, record: revertedRecord(ports, state, grant) }));
  const [evidence, problems] = await Promise.all([
    requireVms(ports, 'reset', grants),
    Promise.all(nodes.map(({ grant, record }) => checkSavedData(ports, grant, record))),
  ]);
  if (!evidence.ok) return evidence;
  if (problems.flat().length > 0) return fail(...problems.flat());
  const starting = nodes.filter(({ grant }) => grant.saved.wasRunning).map(({ record }) => record);
  const needs = starting.map(
    (record): HostNeed => ({
      name: record.name,
      need: 'restart',
      // With `shares`, a missing directory refuses the restore of a stopped node too, before its disks are rewound.
      grant: { kind: 'restart', node: record.name, shares: record.spec.shares },
      desired: null,
      others: { replacement: null, superseded: [] },
      changesForwards: false,
      record,
      launched: evidence.value.get(record.uuid)?.kind === 'running' ? 'own' : 'none',
      forwards: state.lab?.applied[record.name]?.ports ?? [],
    }),
  );
  const host = await assessHost(ports, { state, plan: null, needs, isAllOrNothing: true });
  if (host.ok) return ok({ grants, starting, vms: evidence.value, ...host.value });
  const failures = host.failures.map((each) => {
    const grant = grants.find(({ saved }) => 'node' in each && saved.name === each.node && saved.memory !== null);
    return grant === undefined ? each : asMemoryFailure(each, 'snapshot');
  });
  return fail(...failures);
}

/** Predicts a node's record after the revert. It omits the saved memory, which does not match the disks yet. */
function revertedRecord({ identifiers }: EnginePorts, state: LabState, grant: RestoreGrant): NodeRecord {
  const { saved } = grant;
  const reverted = revertNode(state, saved, identifiers.sha256);
  const { restoring: _, ...record } = withSuspension(reverted.nodes[saved.name] ?? grant.record, null);
  // Until the revert, a disk may be smaller or larger than it was when it was saved.
  const unsized = mapResources(record, (resource) => withOutputs(resource, { virtualSizeBytes: null }));
  const rewound = rewoundShares(grant);
  return rewound === null ? unsized : withShares(unsized, rewound.shares, rewound.savedTag);
}
