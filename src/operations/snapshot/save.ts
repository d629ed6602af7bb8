// `snapshot save`: saves the selected nodes under a name.
import type { Result } from '../../core/errors/result.ts';
import { type AuthorizedSave, authorizeSave } from '../../core/plan/authorize-snapshot.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import type { LabState } from '../../core/state/model.ts';
import type { SavedNode } from '../../core/state/saved-vm.ts';
import { recordWork } from '../../engine/checkouts/work.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import { runSnapshotCommand } from '../../engine/snapshots/command.ts';
import { executeSnapshotWork } from '../../engine/snapshots/operation.ts';
import { beginSave, type PreparedSave, prepareSave } from '../../engine/snapshots/save.ts';
import type { LabRequest } from '../specs.ts';

/** Saves the nodes at one instant. After a failure or an interrupt, the nodes continue and the partial data is deleted. */
export function saveSnapshot(
  ports: EnginePorts,
  request: LabRequest<'snapshot save'>,
): Promise<Result<OperationReport>> {
  const command = 'snapshot save';
  return runSnapshotCommand<AuthorizedSave, PreparedSave>(ports, {
    command,
    // The steps that continue the nodes must be able to commit after the save has filled the disk.
    lock: { command, signal: request.signal, whenFull: 'delete_old_versions' },
    review: (state) => authorizeSave(state, request, command),
    prepare: (authorized) => prepareSave(ports, request.diskOnly ? 'none' : 'all', authorized),
    prompt: null,
    execute: async (prepared, session) => {
      const nodes = await Promise.all(
        prepared.nodes.map((saved) => withWork(ports, session.state, saved, request.signal)),
      );
      const work = await beginSave(ports, session.state, request, { ...prepared, nodes });
      return executeSnapshotWork(ports, session, work, request);
    },
  });
}

/** Lets a restore tell the work that it deletes from the work that the snapshot has. */
async function withWork(
  ports: EnginePorts,
  state: LabState,
  saved: SavedNode,
  signal: AbortSignal,
): Promise<SavedNode> {
  const record = state.nodes[saved.name];
  return record === undefined ? saved : { ...saved, ...(await recordWork({ ports, record, signal })) };
}
