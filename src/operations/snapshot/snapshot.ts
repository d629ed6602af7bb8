// `snapshot list` and `snapshot delete`, and the question before a snapshot command discards data.
import { commandLine, confirmedCommandLine } from '../../core/commands/lines.ts';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import {
  authorizeDelete,
  type AuthorizedSnapshot,
  snapshotActions,
  type SnapshotGrant,
} from '../../core/plan/authorize-snapshot.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { deletionLines, type SnapshotListReport, snapshotListReport } from '../../core/report/snapshots.ts';
import { setSnapshot } from '../../core/state/snapshots.ts';
import { storedArguments } from '../../core/state/stored-arguments.ts';
import { requireRegistered } from '../../engine/inspect/orphans.ts';
import { requireVms } from '../../engine/inspect/vms.ts';
import { checkNodeFiles } from '../../engine/preflight/storage.ts';
import { fingerprintChange } from '../../engine/runtime/confirmation.ts';
import { type Mutation, type Preview, previewInLab, verifyState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import { findPaused, runSnapshotCommand } from '../../engine/snapshots/command.ts';
import { executeSnapshotWork } from '../../engine/snapshots/operation.ts';
import type { LabRequest } from '../specs.ts';

type SnapshotRequest = LabRequest<'snapshot delete'>;

/** Lists the lab's snapshots from the state. Takes no lock. */
export async function listSnapshots(ports: EnginePorts): Promise<Result<SnapshotListReport>> {
  const state = await verifyState(ports, await ports.store.read());
  if (!state.ok) return state;
  const registered = state.value === null ? await requireRegistered(ports, null, 'all') : ok(undefined);
  return registered.ok ? ok(snapshotListReport(state.value)) : registered;
}

type Deletion = AuthorizedSnapshot<SnapshotGrant>;

/** Prompts, then deletes a snapshot. The current memory and disk contents of the nodes do not change. */
export function deleteSnapshot(ports: EnginePorts, request: SnapshotRequest): Promise<Result<OperationReport>> {
  return runSnapshotCommand(ports, deletionMutation(ports, request));
}

export function previewSnapshotDeletion(ports: EnginePorts, request: SnapshotRequest): Promise<Result<Preview>> {
  return previewInLab(ports, deletionMutation(ports, { ...request, yes: false }));
}

function deletionMutation(
  ports: EnginePorts,
  request: SnapshotRequest,
): Mutation<Deletion, Deletion & { readonly paused: readonly SnapshotGrant[] }> {
  const { name, signal } = request;
  const command = 'snapshot delete';
  return {
    command,
    lock: { command, signal, whenFull: 'delete_old_versions' },
    review: (state) => authorizeDelete(state, name),
    prepare: async ({ snapshot, grants }) => {
      const evidence = await requireVms(ports, 'change', grants);
      if (!evidence.ok) return evidence;
      // Deleting appends to a disk file, which would hide that it was truncated.
      const problems = await Promise.all(grants.map(({ record }) => checkNodeFiles(ports, record)));
      const truncated = problems.flat().filter(({ reason }) => reason === 'disk_cut_off');
      if (truncated.length > 0) return fail(...truncated);
      return ok({ snapshot, grants, paused: snapshot.complete ? [] : findPaused(grants, evidence.value) });
    },
    prompt: snapshotPrompt(ports, command, request, { describe: ({ snapshot }) => deletionLines(snapshot) }),
    execute: ({ snapshot, grants, paused }, session) =>
      executeSnapshotWork(
        ports,
        session,
        {
          header: {
            command,
            asked: storedArguments(request),
            scope: grants.map(({ record }) => record.name),
          },
          phases: [{ actions: snapshotActions('delete_saved_vm', grants) }],
          always: { actions: snapshotActions('continue_vm', paused), together: true },
          onOpen: (state) => setSnapshot(state, name, { ...snapshot, complete: false }),
          onClose: (state, outcome) => (outcome === 'complete' ? setSnapshot(state, name, null) : state),
          reportedAction: 'snapshot_deleted',
        },
        request,
      ),
  };
}

/** The confirmation holds only while the snapshot and its description are unchanged. */
export function snapshotPrompt<Reviewed extends AuthorizedSnapshot<SnapshotGrant>>(
  ports: EnginePorts,
  command: 'snapshot restore' | 'snapshot delete',
  request: SnapshotRequest,
  {
    describe,
    notes,
  }: { describe: (each: Reviewed) => readonly string[]; notes?: (each: Reviewed) => readonly string[] },
): Mutation<Reviewed, unknown>['prompt'] {
  if (request.yes) return null;
  return {
    question: (reviewed) =>
      Promise.resolve({
        command,
        lines: [...describe(reviewed), ...(notes?.(reviewed) ?? [])],
        expected: request.name,
        nonInteractiveCommand: confirmedCommandLine(command, request),
      }),
    fingerprint: (reviewed) => {
      const { createdAt, nodes } = reviewed.snapshot;
      const details = { createdAt, lines: describe(reviewed) };
      return fingerprintChange(
        ports,
        nodes.map(({ name: node }) => ({ node, details })),
        commandLine(command, request),
      );
    },
  };
}
